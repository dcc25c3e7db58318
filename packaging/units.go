// Package packaging gives the program the units of systemd, for a machine to which only the program was copied.
package packaging

import (
	"embed"
)

//go:embed systemd/*.service systemd/*.timer systemd/etcdkit-.service.d
var allUnits embed.FS

// Unit returns a shipped unit or drop-in by its path in a directory of units, or "" if there is none.
func Unit(name string) string {
	content, _ := allUnits.ReadFile("systemd/" + name)
	return string(content)
}
