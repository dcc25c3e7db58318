package completions

import (
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// Zsh writes the completion script for zsh.
func Zsh(w io.Writer, root *cobra.Command) error { return writeCorrected(w, root.GenZshCompletion) }

// Fish writes the completion script for fish.
func Fish(w io.Writer, root *cobra.Command) error {
	return writeCorrected(w, func(w io.Writer) error { return root.GenFishCompletion(w, true) })
}

// writeCorrected writes a script of cobra with corrections for words that contain "=". The
// scripts take etcd-1=DIR for a flag, and fish takes the candidate --from=DIR/ for an option.
func writeCorrected(w io.Writer, generate func(io.Writer) error) error {
	var script strings.Builder
	if err := generate(&script); err != nil {
		return err
	}
	_, err := strings.NewReplacer(
		`'-.*='`, `'^-[^=]*='`,
		`string split --max 1 \t`, `string split --max 1 -- \t`,
	).WriteString(w, script.String())
	return err
}
