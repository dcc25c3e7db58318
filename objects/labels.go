package objects

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// LabelSelector selects objects by their labels. The zero value selects all objects.
type LabelSelector []labelRule

// labelRule is one condition of a selector.
type labelRule struct {
	label    string
	operator string // exists, !exists, in, notin, < or >
	values   []string
}

// ParseLabelSelector parses a selector as kubectl does, such as
// "app=web,tier!=cache,env in (prod,test),!canary".
func ParseLabelSelector(text string) (LabelSelector, error) {
	p := labelParser{rest: text}
	p.next()
	var s LabelSelector
	for p.token != "" || len(s) > 0 {
		rule, err := p.rule()
		if err != nil {
			return nil, fmt.Errorf("invalid label selector %q: %w", text, err)
		}
		s = append(s, rule)
		if p.token == "" {
			break
		}
		if !p.skipSymbol(",") {
			return nil, fmt.Errorf("invalid label selector %q: want a comma before %q", text, p.token)
		}
	}
	return s, nil
}

// Matches reports whether the labels of an object meet all conditions.
func (s LabelSelector) Matches(labels map[string]string) bool {
	return !slices.ContainsFunc(s, func(r labelRule) bool { return !r.matches(labels) })
}

func (r *labelRule) matches(labels map[string]string) bool {
	value, exists := labels[r.label]
	switch r.operator {
	case "exists":
		return exists
	case "!exists":
		return !exists
	case "in":
		return exists && slices.Contains(r.values, value)
	case "notin":
		return !exists || !slices.Contains(r.values, value)
	}
	number, err := strconv.ParseInt(value, 10, 64)
	limit, _ := strconv.ParseInt(r.values[0], 10, 64) // checked by the parser
	return err == nil && (r.operator == "<" && number < limit || r.operator == ">" && number > limit)
}

// labelParser splits a selector into words and symbols.
type labelParser struct {
	rest  string
	token string // the current word or symbol, "" at the end
}

const (
	labelSymbols = "=!(),<>"
	labelSpaces  = " \t\r\n"
)

// next reads the next word or symbol.
func (p *labelParser) next() {
	p.rest = strings.TrimLeft(p.rest, labelSpaces)
	n := strings.IndexAny(p.rest, labelSymbols+labelSpaces)
	switch {
	case n < 0:
		n = len(p.rest)
	case n == 0 && (strings.HasPrefix(p.rest, "==") || strings.HasPrefix(p.rest, "!=")):
		n = 2
	case n == 0:
		n = 1
	}
	p.token, p.rest = p.rest[:n], p.rest[n:]
}

// skipSymbol skips the current token if it is the symbol.
func (p *labelParser) skipSymbol(symbol string) bool {
	found := p.token == symbol
	if found {
		p.next()
	}
	return found
}

// word returns the current token and skips it, or returns "" if it is a symbol.
func (p *labelParser) word() string {
	word := p.token
	if word == "" || strings.Contains(labelSymbols, word[:1]) {
		return ""
	}
	p.next()
	return word
}

// rule parses one condition.
func (p *labelParser) rule() (r labelRule, err error) {
	r.operator = "exists"
	if p.skipSymbol("!") {
		r.operator = "!exists"
	}
	if r.label = p.word(); !isLabel(r.label) {
		return r, fmt.Errorf("want a label, got %q", r.label+p.token)
	}
	if r.operator == "!exists" || p.token == "" || p.token == "," {
		return r, nil
	}
	operator := p.token
	p.next()
	switch operator {
	case "in", "notin":
		r.operator = operator
		r.values, err = p.list()
	case "=", "==":
		r.operator, r.values = "in", []string{p.word()}
	case "!=":
		r.operator, r.values = "notin", []string{p.word()}
	case "<", ">":
		r.operator, r.values = operator, []string{p.word()}
		if _, bad := strconv.ParseInt(r.values[0], 10, 64); bad != nil {
			err = fmt.Errorf("%q requires a number", operator)
		}
	default:
		err = fmt.Errorf("%q is not an operator: want =, ==, !=, in, notin, < or >", operator)
	}
	for _, v := range r.values {
		if v != "" && !isLabelWord(v) {
			err = fmt.Errorf("%q is not a valid value of a label", v)
		}
	}
	return r, err
}

// list parses the values in parentheses. Any of them may be empty.
func (p *labelParser) list() (values []string, err error) {
	if !p.skipSymbol("(") {
		return nil, fmt.Errorf("want the values in parentheses, got %q", p.token)
	}
	for {
		values = append(values, p.word())
		switch {
		case p.skipSymbol(")"):
			return values, nil
		case !p.skipSymbol(","):
			return nil, fmt.Errorf("want a comma or %q after %q", ")", values[len(values)-1])
		}
	}
}

// isLabel reports whether s is a valid name of a label, such as app or
// app.kubernetes.io/name.
func isLabel(s string) bool {
	domain, name, found := strings.Cut(s, "/")
	if !found {
		return isLabelWord(s)
	}
	for part := range strings.SplitSeq(domain, ".") {
		if !isLabelWord(part) || strings.Contains(part, "_") || strings.ToLower(part) != part {
			return false
		}
	}
	return len(domain) <= 253 && isLabelWord(name)
}

// isLabelWord reports whether s has 1 to 63 letters, digits, "-", "_" and ".", and
// begins and ends with a letter or digit.
func isLabelWord(s string) bool {
	for i, c := range []byte(s) {
		inner := i > 0 && i < len(s)-1 && strings.IndexByte("-_.", c) >= 0
		if !inner && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') {
			return false
		}
	}
	return len(s) > 0 && len(s) <= 63
}
