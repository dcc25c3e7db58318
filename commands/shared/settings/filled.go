package settings

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// errBlank means that a flag has an empty value, for example because a shell
// variable is not set.
var errBlank = errors.New("the value is empty: set a value or omit the flag")

// Filled makes flags of fs reject an empty value. It is for flags that protect data
// or select a destination, which an empty value would silently disable.
func Filled(fs *pflag.FlagSet, names ...string) {
	for _, name := range names {
		flag := fs.Lookup(name)
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			flag.Value, flag.DefValue = filledList{flag.Value, list}, ""
		} else {
			flag.Value = filled{flag.Value}
		}
	}
}

// filled is a flag value that must not be empty.
type filled struct{ pflag.Value }

func (f filled) Set(value string) error {
	if value == "" {
		return errBlank
	}
	return f.Value.Set(value)
}

// filledList is a list that must not contain empty items.
type filledList struct {
	pflag.Value
	pflag.SliceValue
}

// String is "" for an empty list; otherwise help would show [] as the default.
func (f filledList) String() string {
	if len(f.GetSlice()) == 0 {
		return ""
	}
	return f.Value.String()
}

func (f filledList) Set(value string) error {
	if f.Type() == "stringSlice" && strings.Contains(strings.TrimSpace(value), "\n") { // pflag would drop all but the first line
		return errors.New("it has several lines: join an item that is broken, and separate items with commas")
	}
	if slices.Contains(splitList(value), "") {
		return errBlank
	}
	return f.Value.Set(value)
}
