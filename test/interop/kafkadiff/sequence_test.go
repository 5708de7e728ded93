package kafkadiff

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// operation is something that a client does. It must be possible in any state, so that any step can be removed from a sequence.
type operation struct {
	// params has the form "name=default|other|other name=...".
	params string
	run    func(*session, step)
}

// restart is the operation that restarts the server.
const restart = "Restart"

// operations is set by TestMain, because operations look up their own defaults in it.
var operations map[string]operation

func allOperations() map[string]operation {
	all := map[string]operation{restart: {"", (*session).restart}, "Resend": {"age=0|1|2|3|5", (*session).resend}}
	for _, area := range []map[string]operation{
		topicOperations, recordOperations, transactionOperations, classicOperations, consumerOperations, groupOperations, shareOperations,
		aclOperations,
	} {
		maps.Copy(all, area)
	}
	return all
}

// choices parses parameters.
func choices(params string) map[string][]string {
	byName := map[string][]string{}
	for param := range strings.FieldsSeq(params) {
		name, values, _ := strings.Cut(param, "=")
		byName[name] = strings.Split(values, "|")
	}
	return byName
}

// paramsOf includes the parameter that all operations have.
func paramsOf(op string) map[string][]string { return choices("user=admin " + operations[op].params) }

// step is an operation with the arguments that differ from its defaults, such as "Fetch topic=b offset=3".
type step string

func (s step) op() string {
	op, _, _ := strings.Cut(string(s), " ")
	return op
}

func (s step) args() map[string][]string { return choices(string(s)[len(s.op()):]) }

func (s step) arg(name string) string {
	if values := s.args()[name]; values != nil {
		return values[0]
	}
	return paramsOf(s.op())[name][0]
}

func (s step) is(name string) bool { return s.arg(name) == "yes" }

func (s step) number(name string) int {
	n, err := strconv.Atoi(s.arg(name))
	if err != nil {
		panic(fmt.Sprintf("%s: %s is not a number", s, name))
	}
	return n
}

type sequence []step

// parseSequence reads steps that are separated by semicolons.
func parseSequence(text string) (q sequence, _ error) {
	for part := range strings.SplitSeq(text, ";") {
		s := step(strings.Join(strings.Fields(part), " "))
		if operations[s.op()].run == nil {
			return nil, fmt.Errorf("unknown operation %q: choose from %v", s.op(), slices.Sorted(maps.Keys(operations)))
		}
		for name := range s.args() {
			if paramsOf(s.op())[name] == nil {
				return nil, fmt.Errorf("%s has no parameter %q, only %s", s.op(), name, operations[s.op()].params)
			}
		}
		q = append(q, s)
	}
	return q, nil
}

func (q sequence) String() string {
	var parts []string
	for _, s := range q {
		parts = append(parts, string(s))
	}
	return strings.Join(parts, "; ")
}
