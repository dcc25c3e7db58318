package app

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// KeepAbbreviations keeps upstream's abbreviations, which the native commands of parent
// would make ambiguous: def still means defrag.
func KeepAbbreviations(parent *cobra.Command, native ...string) {
	all := parent.Commands()
	for _, cmd := range all {
		if slices.Contains(native, cmd.Name()) {
			continue
		}
		for n := 1; n < len(cmd.Name()); n++ {
			word, upstreams, natives := cmd.Name()[:n], 0, 0
			for _, other := range all {
				switch {
				case !strings.HasPrefix(other.Name(), word):
				case slices.Contains(native, other.Name()):
					natives++
				default:
					upstreams++
				}
			}
			if upstreams == 1 && natives > 0 {
				cmd.Aliases = append(cmd.Aliases, word)
			}
		}
	}
}
