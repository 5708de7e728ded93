package telemetry

import (
	"encoding/json"
	"math"
	"strconv"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// The messages of OTLP in the JSON form of Protocol Buffers: numbers of 64 bits are texts.

type logsRequest struct {
	ResourceLogs []resourceLogs `json:"resourceLogs"`
}

type resourceLogs struct {
	Resource resource    `json:"resource"`
	Scopes   []scopeLogs `json:"scopeLogs"`
}

type scopeLogs struct {
	Scope   named       `json:"scope"`
	Records []logRecord `json:"logRecords"`
}

type logRecord struct {
	Time         string      `json:"timeUnixNano"`
	Severity     int         `json:"severityNumber"`
	SeverityText string      `json:"severityText"`
	Body         value       `json:"body"`
	Attributes   []attribute `json:"attributes,omitempty"`
}

type metricsRequest struct {
	ResourceMetrics []resourceMetrics `json:"resourceMetrics"`
}

type resourceMetrics struct {
	Resource resource       `json:"resource"`
	Scopes   []scopeMetrics `json:"scopeMetrics"`
}

type scopeMetrics struct {
	Scope   named    `json:"scope"`
	Metrics []metric `json:"metrics"`
}

type metric struct {
	Name        string  `json:"name"`
	Description string  `json:"description"`
	Sum         *points `json:"sum,omitempty"`
	Gauge       *points `json:"gauge,omitempty"`
	Histogram   *points `json:"histogram,omitempty"`
	Summary     *points `json:"summary,omitempty"`
}

// cumulative is the aggregation temporality of counters that count from the start.
const cumulative = 2

type points struct {
	Temporality int     `json:"aggregationTemporality,omitempty"`
	Monotonic   bool    `json:"isMonotonic,omitempty"`
	Points      []point `json:"dataPoints"`
}

type point struct {
	Attributes []attribute `json:"attributes,omitempty"`
	Start      string      `json:"startTimeUnixNano,omitempty"`
	Time       string      `json:"timeUnixNano"`
	Double     *number     `json:"asDouble,omitempty"`
	Count      string      `json:"count,omitempty"`
	Sum        *number     `json:"sum,omitempty"`
	Buckets    []string    `json:"bucketCounts,omitempty"`
	Bounds     []float64   `json:"explicitBounds,omitempty"`
	Quantiles  []quantile  `json:"quantileValues,omitempty"`
}

type quantile struct {
	Quantile number `json:"quantile"`
	Value    number `json:"value"`
}

type resource struct {
	Attributes []attribute `json:"attributes"`
}

type named struct {
	Name string `json:"name"`
}

var scope = named{"whippet"}

type attribute struct {
	Key   string `json:"key"`
	Value value  `json:"value"`
}

func text(key, v string) attribute { return attribute{key, value{String: &v}} }

// value has one of its fields.
type value struct {
	String *string `json:"stringValue,omitempty"`
	Bool   *bool   `json:"boolValue,omitempty"`
	Int    *string `json:"intValue,omitempty"`
	Double *number `json:"doubleValue,omitempty"`
}

// number may be what JSON has no numbers for.
type number float64

// MarshalJSON implements json.Marshaler.
func (n number) MarshalJSON() ([]byte, error) {
	switch f := float64(n); {
	case math.IsNaN(f):
		return []byte(`"NaN"`), nil
	case math.IsInf(f, 1):
		return []byte(`"Infinity"`), nil
	case math.IsInf(f, -1):
		return []byte(`"-Infinity"`), nil
	default:
		return json.Marshal(f)
	}
}

func nanoseconds(t time.Time) string { return strconv.FormatInt(t.UnixNano(), 10) }

// convert makes metrics of OTLP from those of Prometheus, which have counted since the given time.
func convert(families []*dto.MetricFamily, since time.Time) []metric {
	start, now := nanoseconds(since), nanoseconds(time.Now())
	out := make([]metric, 0, len(families))
	for _, f := range families {
		m := metric{Name: f.GetName(), Description: f.GetHelp()}
		p := new(points)
		switch f.GetType() {
		case dto.MetricType_COUNTER:
			m.Sum, p.Temporality, p.Monotonic = p, cumulative, true
		case dto.MetricType_HISTOGRAM:
			m.Histogram, p.Temporality = p, cumulative
		case dto.MetricType_SUMMARY:
			m.Summary = p
		default:
			m.Gauge = p
		}
		for _, x := range f.GetMetric() {
			d := point{Time: now}
			for _, l := range x.GetLabel() {
				d.Attributes = append(d.Attributes, text(l.GetName(), l.GetValue()))
			}
			switch {
			case x.Counter != nil:
				d.Start, d.Double = start, new(number(x.Counter.GetValue()))
			case x.Gauge != nil:
				d.Double = new(number(x.Gauge.GetValue()))
			case x.Untyped != nil:
				d.Double = new(number(x.Untyped.GetValue()))
			case x.Histogram != nil:
				d.Start = start
				d.histogram(x.Histogram)
			case x.Summary != nil:
				d.Start, d.Count, d.Sum = start, strconv.FormatUint(x.Summary.GetSampleCount(), 10), new(number(x.Summary.GetSampleSum()))
				for _, q := range x.Summary.GetQuantile() {
					d.Quantiles = append(d.Quantiles, quantile{number(q.GetQuantile()), number(q.GetValue())})
				}
			}
			p.Points = append(p.Points, d)
		}
		out = append(out, m)
	}
	return out
}

// histogram fills in buckets. Each of Prometheus has what is in those before it, too, and the last one has no bound here.
func (d *point) histogram(h *dto.Histogram) {
	d.Count, d.Sum = strconv.FormatUint(h.GetSampleCount(), 10), new(number(h.GetSampleSum()))
	before := uint64(0)
	for _, b := range h.GetBucket() {
		if math.IsInf(b.GetUpperBound(), 1) {
			break
		}
		d.Bounds = append(d.Bounds, b.GetUpperBound())
		d.Buckets = append(d.Buckets, strconv.FormatUint(b.GetCumulativeCount()-before, 10))
		before = b.GetCumulativeCount()
	}
	d.Buckets = append(d.Buckets, strconv.FormatUint(h.GetSampleCount()-before, 10))
}
