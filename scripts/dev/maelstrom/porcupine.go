// Checks a register history in JSON lines with Porcupine; see README.md.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"os"

	"github.com/anishathalye/porcupine"
)

// A line of the history: tests/prove/chaos.ts says what its fields mean.
type line struct {
	Op, Key         string
	Value, Expected json.RawMessage
	Succeeded, Ok   *bool
	Start, End      float64
}

// Equal values have equal texts, as all of them come from one program. An absent key holds null.
func text(value json.RawMessage) string {
	if value == nil {
		return "null"
	}
	return string(value)
}

var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, operation := range history {
			key := operation.Input.(line).Key
			byKey[key] = append(byKey[key], operation)
		}
		parts := [][]porcupine.Operation{}
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() interface{} { return "null" },
	Step: func(state, input, _ interface{}) (bool, interface{}) {
		held, did := state.(string), input.(line)
		isDone := did.Ok != nil
		switch did.Op {
		case "get":
			return held == text(did.Value), held
		case "put":
			return true, text(did.Value)
		case "delete":
			return !isDone || did.Succeeded == nil || *did.Succeeded == (held != "null"), "null"
		default:
			fits := held == text(did.Expected)
			if isDone && *did.Succeeded != fits {
				return false, held
			}
			if fits {
				return true, text(did.Value)
			}
			return true, held
		}
	},
}

func main() {
	file, err := os.Open(os.Args[1])
	if err != nil {
		panic(err)
	}
	history := []porcupine.Operation{}
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var did line
		if err := json.Unmarshal(lines.Bytes(), &did); err != nil {
			panic(err)
		}
		// Transactions are for other judges. What was refused was never done.
		if did.Op == "" || did.Ok != nil && !*did.Ok || did.Ok == nil && did.Op == "get" {
			continue
		}
		end := int64(did.End * 1e6)
		if did.Ok == nil {
			end = math.MaxInt64 // It may still be done, or never.
		}
		operation := porcupine.Operation{Input: did, Call: int64(did.Start * 1e6), Return: end}
		history = append(history, operation)
	}
	isLinearizable := porcupine.CheckOperations(registers, history)
	fmt.Printf("%d operations, linearizable: %v\n", len(history), isLinearizable)
	if !isLinearizable {
		os.Exit(1)
	}
}
