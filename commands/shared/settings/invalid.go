package settings

import (
	"encoding/csv"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// ExplainInvalid replaces pflag's error for the invalid value of a flag. It returns other errors unchanged.
func ExplainInvalid(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	flag := invalid.GetFlag()
	cause := explainValue(flag.Value.Type(), invalid.Unwrap())
	if _, isList := flag.Value.(pflag.SliceValue); isList { // it may contain a key, or a URL with a password
		return fmt.Errorf("invalid --%s: %w", flag.Name, cause)
	}
	return fmt.Errorf("invalid --%s %q: %w", flag.Name, invalid.GetValue(), cause)
}

// explainValue says what a flag of this kind accepts. cause is the error with which the flag refused a value: those of pflag's
// types name Go functions instead. The errors of etcdkit's own types are returned unchanged.
func explainValue(kind string, cause error) error {
	var list *csv.ParseError
	switch {
	case errors.As(cause, &list):
		return errors.New("want a comma-separated list; double quotes must enclose a whole item")
	case strings.HasPrefix(cause.Error(), "time: "):
		return errors.New("want a number with the unit ms, s, m or h, such as 30s")
	case errors.Is(cause, strconv.ErrRange):
		return errors.New("the number is too large")
	case !errors.Is(cause, strconv.ErrSyntax):
		return cause
	case kind == "bool":
		return errors.New("want true or false")
	case kind == "float64":
		return errors.New("want a number between 0 and 1, such as 0.5")
	case strings.HasPrefix(kind, "int"):
		return errors.New("want a whole number")
	case strings.HasPrefix(kind, "uint"):
		return errors.New("want a whole number that is not negative")
	}
	return cause
}
