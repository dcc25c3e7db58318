package screen

import (
	"strings"

	tea "charm.land/bubbletea/v2"
)

// keysOf returns the names by which the view knows a key: a character, or a name such as "up" or "ctrl+c". The result is empty for a key
// that has no use. A terminal sends Alt and a key like Esc followed by that key, so both are returned.
func keysOf(k tea.Key) (keys []string) {
	if k.Mod.Contains(tea.ModAlt) {
		keys, k.Mod = []string{"esc"}, k.Mod&^tea.ModAlt
		if name := k.Keystroke(); strings.HasPrefix(name, "shift+") && k.ShiftedCode != 0 {
			k.Text = string(k.ShiftedCode)
		} else if name == string(k.Code) || k.Code == tea.KeySpace {
			k.Text = string(k.Code)
		}
	}
	if k.Text != "" {
		return append(keys, strings.Split(k.Text, "")...)
	}
	switch name := k.Keystroke(); name {
	case "ctrl+b":
		return append(keys, "pgup")
	case "ctrl+f":
		return append(keys, "pgdown")
	case "ctrl+h":
		return append(keys, "backspace")
	case "ctrl+j":
		return append(keys, "enter")
	case "up", "down", "left", "right", "pgup", "pgdown", "home", "end", "tab", "shift+tab", "enter", "esc", "backspace",
		"ctrl+c", "ctrl+l", "ctrl+u", "ctrl+w", "ctrl+z":
		return append(keys, name)
	}
	return keys
}
