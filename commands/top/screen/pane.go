package screen

import (
	"slices"
	"strings"
)

const (
	borderRows    = 2 // above and below the rows of a pane
	borderColumns = 4 // at its sides, with a space at each
)

// pane is a framed part of the screen.
type pane struct {
	title       line
	keys        line // in the upper border
	left, right line // in the lower border
	rows        []line
	// open omits the sides, which would take room, or be copied together with a command.
	open bool
}

// stroke returns characters of a frame or a chart as the screen can show them.
func (s Screen) stroke(text string) string {
	if !s.ASCII {
		return text
	}
	return strings.NewReplacer("─", "-", "│", "|", "┤", "|", "╭", "+", "╮", "+", "╰", "+", "╯", "+").Replace(text)
}

// titled returns the title of a pane with a remark, which can be empty.
func titled(title, remark string) line {
	if remark == "" {
		return line{styled(title, heading)}
	}
	return line{styled(title, heading), styled("  "+remark, plain)}
}

// border returns a line between two corners, with a text near each end. The right one is cut last.
func (s Screen) border(first, last string, left, right line, width int) line {
	spaced := func(l line, room int) line {
		if len(l) == 0 || room < len(" x ") {
			return nil
		}
		return slices.Concat(text(" "), l.cut(room-2), text(" "))
	}
	room := width - borderColumns
	right = spaced(right, room)
	left = spaced(left, room-right.width())
	between := piece{s.stroke(strings.Repeat("─", max(0, room-left.width()-right.width()))), faint}
	return slices.Concat(line{{s.stroke(first + "─"), faint}}, left, line{between}, right, line{{s.stroke("─" + last), faint}})
}

// lines returns the pane with its frame. Empty rows fill it up to a height, which includes the frame.
func (p pane) lines(s Screen, width, height int) []line {
	rows := append(slices.Clip(p.rows), make([]line, max(0, height-borderRows-len(p.rows)))...)
	if p.open {
		return slices.Concat([]line{s.border("─", "─", p.title, nil, width)}, rows, []line{s.border("─", "─", p.left, p.right, width)})
	}
	all, inner := []line{s.border("╭", "╮", p.title, p.keys, width)}, width-borderColumns
	for _, row := range rows {
		all = append(all, slices.Concat(line{{s.stroke("│"), faint}, {text: " "}}, row.cut(inner).pad(inner+1, false), line{{s.stroke("│"), faint}}))
	}
	return append(all, s.border("╰", "╯", p.left, p.right, width))
}

// inner returns the width of the rows on a screen.
func (p pane) inner(s Screen) int {
	if p.open {
		return s.Columns
	}
	return max(1, s.Columns-borderColumns)
}
