package flagvalue

import (
	"errors"
	"fmt"
	"math"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Bytes is a flag that takes "22MiB" or "2300".
type Bytes int64

// Type implements pflag.Value.
func (b *Bytes) Type() string { return "size" }

func (b *Bytes) String() string {
	if *b == 0 {
		return ""
	}
	return output.Bytes(int64(*b))
}

// Set implements pflag.Value.
func (b *Bytes) Set(s string) error {
	n, err := output.ParseBytes(s)
	if err != nil || n > 1<<50 || n == 0 {
		return errors.New("want a positive number with a unit, such as 22MiB")
	}
	*b = Bytes(n)
	return nil
}

// Exact returns the size without rounding, for the configuration file.
func (b *Bytes) Exact() string { return fmt.Sprint(int64(*b)) }

// Mebibytes formats a size as the default of a flag.
func Mebibytes(n int64) string { return fmt.Sprintf("%dMiB", n>>20) }

// ParseBytes parses a size such as 100MiB or 1073741824.
func ParseBytes(text string) (int64, error) {
	n, err := output.ParseBytes(text)
	if err != nil || n > math.MaxInt64 {
		return 0, fmt.Errorf("invalid size %q: want a number with a unit, such as 100MiB", text)
	}
	return int64(n), nil
}
