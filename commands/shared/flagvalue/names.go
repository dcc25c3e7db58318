package flagvalue

import (
	"strings"
)

// JoinNames lists the values that a flag accepts.
func JoinNames[T ~string](values []T) string {
	names := make([]string, len(values))
	for i, p := range values {
		names[i] = string(p)
	}
	return strings.Join(names, ", ")
}
