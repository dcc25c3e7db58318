package settings

import (
	"errors"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// PlaygroundFile is the name of the configuration file of a playground.
//
// The file is deleted with the playground, while ETCDKIT_CONFIG still names it in the user's shell. A missing
// file of this name therefore counts as NoFile, so that the shell can still read files or start another playground.
const PlaygroundFile = "etcdkit-playground.yaml"

// IsOfPlayground reports whether a path names the configuration file of a playground.
func IsOfPlayground(path string) bool { return filepath.Base(path) == PlaygroundFile }

func errPlaygroundEnded() error {
	return hint.With(errors.New("the playground of this shell has ended, and its configuration file is deleted"),
		"paste the export lines of a running playground, or open a new terminal to work with a real cluster")
}
