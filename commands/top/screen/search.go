package screen

import (
	"fmt"
	"slices"
	"strings"
)

// search finds a text on a page. drawScreen moves it to the next line that contains the text.
type search struct {
	text   string
	typing bool
	at     int  // index of the current line among those that contain the text
	found  int  // how many lines contain it
	moved  bool // a key has selected another line
}

// typed changes the text.
func (s search) typed(key string) search {
	switch key {
	case "esc":
		return search{}
	case "enter":
		s.typing = false
		return s
	}
	return search{text: edited(s.text, key), typing: true, moved: true}
}

// pressed selects the next line for n and the previous one for N. Other keys end the search.
func (s search) pressed(key string) search {
	step, ok := map[string]int{"n": 1, "N": -1}[key]
	if !ok {
		return search{}
	}
	s.at, s.moved = s.at+step, true
	return s
}

// rowsWith returns the rows in which a text begins, one for each line. It also finds a text that continues in the next row.
func rowsWith(rows []line, text string) (found []int) {
	for i := 0; i < len(rows) && text != ""; {
		first, whole := i, []byte(strings.ToLower(rows[i].plain()))
		ends := []int{len(whole)}
		for i++; i < len(rows) && len(rows[i]) > 0 && rows[i][0].look == wrapped; i++ {
			whole = append(whole, strings.ToLower(rows[i][2:].plain())...)
			ends = append(ends, len(whole))
		}
		if at := strings.Index(string(whole), strings.ToLower(text)); at >= 0 {
			found = append(found, first+slices.IndexFunc(ends, func(end int) bool { return end > at }))
		}
	}
	return found
}

// searchIn highlights the current line of the search. After a key, it also scrolls to that line.
func (v viewState) searchIn(rows []line, room, width int) ([]line, viewState) {
	found := rowsWith(rows, v.search.text)
	v.search.found = len(found)
	if len(found) == 0 {
		return rows, v
	}
	v.search.at = (v.search.at%len(found) + len(found)) % len(found)
	row := found[v.search.at]
	if v.search.moved && (row < v.offset || row >= v.offset+room) {
		v.offset = max(0, row-room/2)
	}
	rows, v.search.moved = slices.Clone(rows), false
	rows[row] = rows[row].highlighted(width)
	return rows, v
}

// footer returns the text, what was found, and the keys of the search.
func (s search) footer() line {
	typed, state, keys := "/"+s.text, fmt.Sprintf("%d of %d", s.at+1, s.found), "n next  N previous  Esc end the search"
	if s.typing {
		typed, keys = typed+"_", "Enter keeps it, Esc clears it"
	}
	if s.text == "" {
		state = "type a text to find"
	} else if s.found == 0 {
		state = "not found"
	}
	return line{styled(typed, strong), {"   " + state + "   ", plain}, {keys, faint}}
}
