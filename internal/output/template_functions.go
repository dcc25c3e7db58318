package output

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"text/template"
)

// templateFunctions returns the base64decode of kubectl, and replacements for the functions that treat integers and fractions as
// different types. In JSON, a rate is 0 in one document and 0.5 in the next.
func templateFunctions() template.FuncMap {
	ordered := func(accepted ...int) func(a, b any) (bool, error) {
		return func(a, b any) (bool, error) {
			order, err := compareValues(a, b)
			return slices.Contains(accepted, order), err
		}
	}
	return template.FuncMap{
		"lt": ordered(-1), "le": ordered(-1, 0), "gt": ordered(1), "ge": ordered(0, 1),
		"eq":     equalsAny,
		"ne":     func(a, b any) bool { return !equalsAny(a, b) },
		"printf": printNumbers,
		"base64decode": func(encoded string) (string, error) {
			raw, err := base64.StdEncoding.DecodeString(encoded)
			return string(raw), err
		},
	}
}

// equalsAny reports whether a value equals one of the others. Package template turns the panic for two lists or objects into an error.
func equalsAny(value any, others ...any) bool {
	return slices.ContainsFunc(others, func(other any) bool {
		order, err := compareValues(value, other)
		return (err == nil && order == 0) || value == other
	})
}

// compareValues compares two numbers or two strings.
func compareValues(a, b any) (int, error) {
	if x, y := exactNumber(a), exactNumber(b); x != nil && y != nil {
		return x.Cmp(y), nil
	}
	if x, ok := a.(string); ok {
		if y, ok := b.(string); ok {
			return strings.Compare(x, y), nil
		}
	}
	return 0, errors.New("the values cannot be compared")
}

// exactNumber returns nil if a value is not a number.
func exactNumber(value any) *big.Float {
	switch n := value.(type) {
	case int:
		return new(big.Float).SetInt64(int64(n))
	case int64:
		return new(big.Float).SetInt64(n)
	case uint64:
		return new(big.Float).SetUint64(n)
	case float64:
		return big.NewFloat(n)
	}
	return nil
}

// printNumbers is fmt.Sprintf, but the verbs for fractions also accept the integers of a document.
func printNumbers(format string, args ...any) string {
	for i, arg := range args {
		if n, ok := arg.(int64); ok {
			args[i] = documentInteger(n)
		}
	}
	return fmt.Sprintf(format, args...)
}

type documentInteger int64

// Format implements fmt.Formatter.
func (n documentInteger) Format(state fmt.State, verb rune) {
	var value any = int64(n)
	if strings.ContainsRune("eEfFgG", verb) {
		value = float64(n)
	}
	fmt.Fprintf(state, fmt.FormatString(state, verb), value)
}
