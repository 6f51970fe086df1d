package xatmi

import (
	"math"
	"strconv"
	"strings"
)

// enduroXEpsilon is the least difference between reals that Enduro/X takes for unequal.
const enduroXEpsilon = 0.000001

// An operand is the value of a node.
type operand struct {
	scalar
	isTrue    bool // a field is true if it is present, whatever its value
	isMissing bool
	isQuoted  bool
}

func numberOperand(s scalar) operand {
	if s.isText = false; s.isReal {
		s.text = strconv.FormatFloat(s.real, 'f', 6, 64)
	} else {
		s.text = strconv.FormatInt(s.integer, 10)
	}
	return operand{scalar: s, isTrue: s.real != 0}
}

func integerOperand(integer int64) operand { return numberOperand(integerScalar(integer)) }

func truth(holds bool) operand {
	if holds {
		return integerOperand(1)
	}
	return integerOperand(0)
}

type evaluation struct {
	*Expression
	fields map[string][]any
	chosen map[*step]int // the occurrence that each [?] stands for now
	steps  int
}

// Evaluate returns whether the expression holds for a fielded buffer, like Fboolev32, and its value as
// a number, like Ffloatev32. It fails with TPELIMIT if its [?] make it take too many steps.
func (e *Expression) Evaluate(fields map[string][]any) (holds bool, number float64, err error) {
	run := &evaluation{Expression: e, fields: fields, chosen: map[*step]int{}}
	result := run.value(e.root)
	if run.steps > booleanSteps {
		return false, 0, fail(TPELIMIT, "the expression takes over %d steps", booleanSteps)
	}
	if e.root.path != nil && !e.isEnduroX {
		result = truth(result.isTrue)
	}
	return result.isTrue, result.real, nil
}

func (e *evaluation) value(n *node) operand {
	switch e.steps++; {
	case e.steps > booleanSteps:
		return operand{}
	case n.path != nil:
		return e.field(n.path[len(n.path)-1])
	case n.function != nil:
		return integerOperand(n.function(e.fields))
	case n.right == nil:
		return n.constant
	case n.left == nil:
		return e.unary(n.operator, e.value(n.right))
	case n.operator == "||":
		return truth(e.value(n.left).isTrue || e.value(n.right).isTrue)
	case n.operator == "&&":
		return truth(e.value(n.left).isTrue && e.value(n.right).isTrue)
	case isComparison(n.operator):
		return truth(e.holdsForAny(n, n.wildcards))
	}
	a, b := e.value(n.left), e.value(n.right)
	switch {
	case e.isEnduroX && n.operator == "^":
		return truth(a.isTrue != b.isTrue)
	case e.isEnduroX && (a.isMissing || b.isMissing):
		return integerOperand(0)
	}
	return calculate(n.operator, a.scalar, b.scalar)
}

// locate returns nil if the occurrence is absent.
func (e *evaluation) locate(s *step) any {
	fields, occurrence := e.fields, s.occurrence
	if s.before != nil {
		fields, _ = fieldsIn(e.locate(s.before))
	}
	if occurrence < 0 {
		occurrence = e.chosen[s]
	}
	if values := fields[s.key]; occurrence < len(values) {
		return values[occurrence]
	}
	return nil
}

func (e *evaluation) field(s *step) (read operand) {
	found := e.locate(s)
	value, ok := Convert(found, s.kind)
	if !ok {
		value, _ = Convert("", s.kind)
	}
	switch read.scalar, _ = scalarOf(value); s.kind {
	case charField, stringField, carrayField:
		text, _, _ := strings.Cut(read.text, "\x00")
		read.scalar = textScalar(text)
	case floatField: // It must equal the constant 0.1.
		shown, decimals := read.real, 6
		if read.real, _ = strconv.ParseFloat(read.text, 64); e.isEnduroX {
			decimals = 5
		} else if strings.Contains(read.text, ".") {
			shown = read.real
		}
		read.text = strconv.FormatFloat(shown, 'f', decimals, 64)
	default:
		read = numberOperand(read.scalar)
	}
	read.isTrue, read.isMissing = found != nil, found == nil
	return read
}

func (e *evaluation) unary(operator string, a operand) operand {
	switch {
	case operator == "!":
		return truth(!a.isTrue)
	case operator == "~" && e.isEnduroX:
		return integerOperand(^truth(a.isTrue).integer)
	case operator == "~":
		return integerOperand(^a.integer)
	}
	return calculate(operator, scalar{}, a.scalar)
}

// calculate lets integers wrap around, and gives 0 for a division by zero.
func calculate(operator string, a, b scalar) operand {
	switch {
	case operator == "^":
		return integerOperand(a.integer ^ b.integer)
	case operator == "%" && b.integer == 0:
		return integerOperand(a.integer)
	case operator == "%":
		return integerOperand(a.integer % b.integer)
	case a.isReal || b.isReal:
		return numberOperand(realScalar(arithmetic(operator, a.real, b.real), 64))
	}
	return integerOperand(arithmetic(operator, a.integer, b.integer))
}

func arithmetic[T int64 | float64](operator string, a, b T) T {
	switch {
	case operator == "+":
		return a + b
	case operator == "-":
		return a - b
	case operator == "*":
		return a * b
	case b == 0:
		return 0
	}
	return a / b
}

// holdsForAny tries each choice of occurrences. A field that has none is missing.
func (e *evaluation) holdsForAny(n *node, wildcards []*step) bool {
	if len(wildcards) == 0 {
		return e.compare(n)
	}
	s := wildcards[0]
	defer delete(e.chosen, s)
	for !e.holdsForAny(n, wildcards[1:]) {
		if e.chosen[s]++; e.locate(s) == nil || e.steps > booleanSteps {
			return false
		}
	}
	return true
}

func (e *evaluation) compare(n *node) bool {
	a, b := e.value(n.left), e.value(n.right)
	isNegated := n.operator[0] == '!'
	if e.isEnduroX && (a.isMissing || b.isMissing) {
		return isNegated
	}
	if n.pattern != nil {
		match := n.pattern.FindStringIndex(a.text)
		return (match != nil && (e.isEnduroX || match[1]-match[0] == len(a.text))) != isNegated
	}
	switch order := orderOf(a, b); n.operator {
	case "<=":
		return order <= 0
	case ">=":
		return order >= 0
	case "<":
		return order < 0
	case ">":
		return order > 0
	default:
		return (order == 0 || e.isEnduroX && math.Abs(order) < enduroXEpsilon) != isNegated
	}
}

// orderOf returns a number whose sign is the order, or NaN.
func orderOf(a, b operand) float64 {
	switch isReal := a.isReal || b.isReal; {
	case a.isQuoted || b.isQuoted || a.isText && b.isText:
		return float64(strings.Compare(a.text, b.text))
	case isReal && a.real != b.real:
		return a.real - b.real
	case isReal || a.integer == b.integer:
		return 0
	case a.integer < b.integer:
		return -1
	}
	return 1
}
