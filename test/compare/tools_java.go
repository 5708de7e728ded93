package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// javaTools runs Kafka's performance tools in a JVM that it keeps between runs (kafka/Tools.java).
type javaTools struct {
	jars, logFile string
	source        string   // another program in kafka/ that takes commands in the same way
	options       []string // more for the JVM

	jvm *process // nil before the first run, and after a failed one
	in  io.Writer
	out *bufio.Scanner
}

// start launches the JVM with the options of kafka-producer-perf-test.sh.
func (j *javaTools) start(ctx context.Context) error {
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "java", "-Xmx512m", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
		"-XX:InitiatingHeapOccupancyPercent=35", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Duser.language=en",
		"-cp", filepath.Join(j.jars, "*"), filepath.Join("kafka", cmp.Or(j.source, "Tools.java")))
	cmd.Args = slices.Insert(cmd.Args, 1, j.options...)
	log, err := os.Create(j.logFile)
	if err != nil {
		return err
	}
	cmd.Stderr = log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err = errors.Join(inErr, outErr); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return errors.Join(err, log.Close())
	}
	j.jvm, j.in, j.out = &process{cmd: cmd, log: log}, in, bufio.NewScanner(out)
	j.out.Buffer(nil, 16<<20) // a histogram is one line
	return nil
}

func (j *javaTools) stop() {
	if j.jvm != nil {
		j.jvm.kill()
		j.jvm = nil
	}
}

func (j *javaTools) cpu() time.Duration {
	if j.jvm == nil {
		return 0
	}
	return j.jvm.cpu()
}

// run runs a tool, and passes each line of its output to visit.
func (j *javaTools) run(ctx context.Context, args []string, visit func(line string)) error {
	if j.jvm == nil {
		if err := j.start(ctx); err != nil {
			return err
		}
	}
	jvm := j.jvm.cmd.Process
	defer context.AfterFunc(ctx, func() { _ = jvm.Kill() })() // it may have exited
	_, err := fmt.Fprintln(j.in, strings.Join(args, "\t"))
	for err == nil && j.out.Scan() {
		if j.out.Text() == "done" {
			return nil
		}
		visit(j.out.Text())
	}
	j.stop()
	log, _ := os.ReadFile(j.logFile) // only for the message
	return errors.Join(fmt.Errorf("%s did not finish:\n%s", args[0], log[max(0, len(log)-2000):]), err, ctx.Err())
}

// summary runs a tool, and returns the last line of its output.
func (j *javaTools) summary(ctx context.Context, args []string) (last string, err error) {
	err = j.run(ctx, args, func(line string) { last = line })
	return last, err
}

func (j *javaTools) produce(ctx context.Context, t toolTurn) (rate float64, err error) {
	args := []string{"ProducerPerformance", "--bootstrap-server", t.brokers(), "--topic", t.topic, "--throughput", "-1",
		"--num-records", strconv.Itoa(t.records), "--payload-file", t.payloads}
	if len(t.properties) > 0 {
		args = append(append(args, "--command-property"), t.properties...)
	}
	line, err := j.summary(ctx, args)
	if err != nil {
		return 0, err
	}
	return parseProducerSummary(line, t.records)
}

func (j *javaTools) consume(ctx context.Context, t toolTurn) (rate float64, err error) {
	line, err := j.summary(ctx, t.consumerArgs("--topic", t.topic))
	if err != nil {
		return 0, err
	}
	return parseConsumerSummary(line, t.records)
}

// consumerArgs is the command line of a consumer in a new group.
func (t toolTurn) consumerArgs(more ...string) []string {
	return append([]string{"ConsumerPerformance", "--bootstrap-server", t.brokers(), "--num-records", strconv.Itoa(t.records),
		"--group", fmt.Sprint("bench-", time.Now().UnixNano()), "--timeout", "60000", "--hide-header"}, more...)
}

func parseProducerSummary(line string, records int) (rate float64, err error) {
	var sent int
	if _, err := fmt.Sscanf(line, "%d records sent, %g records/sec", &sent, &rate); err != nil || sent != records {
		return 0, fmt.Errorf("ProducerPerformance should have sent %d records, and reports %q", records, line)
	}
	return rate, nil
}

// parseConsumerSummary returns fetch.nMsg.sec, which excludes the time to join the group.
func parseConsumerSummary(line string, records int) (rate float64, err error) {
	const columns, countColumn, rateColumn = 10, 4, 9
	fields := strings.Split(line, ", ")
	if len(fields) != columns || fields[countColumn] != strconv.Itoa(records) {
		return 0, fmt.Errorf("ConsumerPerformance should have read %d records, and reports %q", records, line)
	}
	return strconv.ParseFloat(fields[rateColumn], 64)
}
