package settings

import (
	"strings"

	"github.com/spf13/pflag"
)

// ReadDecimal makes a flag with a whole number ignore leading zeros. pflag reads 014 as the octal 12.
func ReadDecimal(flag *pflag.Flag) {
	if _, done := flag.Value.(decimal); !done && isWholeNumber(flag.Value) {
		flag.Value = decimal{flag.Value}
	}
}

type decimal struct{ pflag.Value }

func (d decimal) Set(s string) error { return d.Value.Set(inDecimal(d.Value, s)) }

func isWholeNumber(v pflag.Value) bool {
	kind := strings.TrimPrefix(v.Type(), "u")
	return kind == "int" || kind == "int32" || kind == "int64"
}

// inDecimal returns s without leading zeros, if it is a whole number for v.
func inDecimal(v pflag.Value, s string) string {
	if !isWholeNumber(v) {
		return s
	}
	return withoutLeadingZeros(s)
}

// withoutLeadingZeros returns s as it is, unless it has only digits.
func withoutLeadingZeros(s string) string {
	if strings.TrimLeft(s, "0123456789") != "" {
		return s
	}
	for len(s) > 1 && s[0] == '0' {
		s = s[1:]
	}
	return s
}
