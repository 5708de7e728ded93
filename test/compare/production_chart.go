package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
)

// The chart has no background and no style sheet, so its colors must suit light and dark pages.
const (
	chartWidth, chartHeight      = 880, 340
	plotLeft, plotTop, plotFloor = 60, 64, 312
	panelGap                     = 50
	chartInk                     = "#768089"

	// The horizontal axis counts the nines of a percentile: from p50 to p99.99.
	firstNines, lastNines = math.Ln2 / math.Ln10, 4
)

// chartLines differ in their dashes too, for readers who cannot tell the colors apart.
var chartLines = []struct {
	system, color, dashes string
	labelX, labelY        float64 // of the p99, relative to its point
	anchor                string
}{
	{"Whippet", "#2f81f7", "none", 5, 17, "start"},
	{"Kafka", "#d2690f", "6 3", -5, -8, "end"},
}

// panel is the plot of one scenario.
type panel struct {
	title   string
	results map[string]*turnResult // by system
}

// chart is an SVG document in progress. Its panels share a logarithmic axis from 10^low to 10^high milliseconds.
type chart struct {
	bytes.Buffer

	low, high float64
}

func drawPercentiles(title string, panels []panel) []byte {
	c := &chart{high: 1}
	for _, p := range panels {
		for _, r := range p.results {
			c.low = min(c.low, math.Floor(math.Log10(max(r.percentile(50), 0.01))))
			c.high = max(c.high, math.Ceil(math.Log10(r.percentile(100))))
		}
	}
	fmt.Fprintf(c, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img" `+
		`font-family="Helvetica, Arial, sans-serif" font-size="13">`+"\n<title>%s</title>\n", chartWidth, chartHeight, html.EscapeString(title))
	c.text(4, 18, "start", chartInk, title)
	for i, l := range chartLines {
		x := float64(chartWidth - 190 + 100*i)
		c.line(l.color, l.dashes, fmt.Sprintf("%g,14 %g,14", x, x+24))
		c.text(x+30, 18, "start", l.color, l.system)
	}
	for power := c.low; power <= c.high; power++ {
		c.text(plotLeft-8, c.y(math.Pow(10, power))+4, "end", chartInk, formatLatency(math.Pow(10, power)))
	}
	step := float64(chartWidth-plotLeft+panelGap/2) / float64(len(panels))
	for i, p := range panels {
		c.drawPanel(p, plotLeft+float64(i)*step, step-panelGap)
	}
	c.WriteString("</svg>\n")
	return c.Bytes()
}

func (c *chart) drawPanel(p panel, left, width float64) {
	const grid = `<path d="M%.1f %.1f%s%.1f" stroke="` + chartInk + `" stroke-opacity=".3"/>` + "\n"
	x := func(nines float64) float64 { return left + width*(nines-firstNines)/(lastNines-firstNines) }
	percent := func(nines float64) float64 { return 100 - 100*math.Pow(10, -nines) }
	c.text(left+width/2, plotTop-14, "middle", chartInk, p.title)
	for power := c.low; power <= c.high; power++ {
		fmt.Fprintf(c, grid, left, c.y(math.Pow(10, power)), "h", width)
	}
	for _, nines := range []float64{firstNines, 1, 2, 3, lastNines} {
		fmt.Fprintf(c, grid, x(nines), float64(plotTop), "V", float64(plotFloor))
		c.text(x(nines), plotFloor+18, "middle", chartInk, fmt.Sprintf("p%.4g", percent(nines)))
	}
	for _, l := range chartLines {
		r := p.results[l.system]
		if r == nil {
			continue
		}
		const steps = 74
		var points []byte
		for i := range steps + 1 {
			nines := firstNines + (lastNines-firstNines)*float64(i)/steps
			points = fmt.Appendf(points, "%.1f,%.1f ", x(nines), c.y(r.percentile(percent(nines))))
		}
		c.line(l.color, l.dashes, string(points))
		p99 := r.percentile(99)
		fmt.Fprintf(c, `<circle cx="%.1f" cy="%.1f" r="3.5" fill="%s"/>`+"\n", x(2), c.y(p99), l.color)
		c.text(x(2)+l.labelX, c.y(p99)+l.labelY, l.anchor, l.color, formatLatency(p99))
	}
}

func (c *chart) y(milliseconds float64) float64 {
	return plotFloor - (plotFloor-plotTop)*max(0, math.Log10(milliseconds)-c.low)/(c.high-c.low)
}

func (c *chart) text(x, y float64, anchor, color, text string) {
	fmt.Fprintf(c, `<text x="%.1f" y="%.1f" text-anchor="%s" fill="%s">%s</text>`+"\n", x, y, anchor, color, html.EscapeString(text))
}

func (c *chart) line(color, dashes, points string) {
	fmt.Fprintf(c, `<polyline fill="none" stroke="%s" stroke-width="2" stroke-dasharray="%s" points="%s"/>`+"\n", color, dashes, points)
}

func formatLatency(milliseconds float64) string {
	if math.Round(milliseconds) >= 1000 {
		return fmt.Sprintf("%.3g s", milliseconds/1000)
	}
	return fmt.Sprintf("%.3g ms", milliseconds)
}
