package hint

import "strings"

// Suggestion returns a hint for an unknown name: the nearest known name, or the general
// hint if no name is similar.
func Suggestion(wrong string, names []string, general string) string {
	if nearest := Nearest(wrong, names); nearest != "" {
		return "did you mean " + nearest + "?"
	}
	return general
}

// Nearest returns the name that is most similar to a wrong one, ignoring case, or "" if no
// name is similar. One letter in three may be wrong.
func Nearest(wrong string, names []string) string {
	best, distance := "", max((len(wrong)+1)/3, 1)+1
	for _, name := range names {
		if d := edits(strings.ToLower(wrong), strings.ToLower(name)); d < distance {
			best, distance = name, d
		}
	}
	return best
}

// edits returns how many letters must be added, removed, replaced or swapped with the next
// one to make b from a.
func edits(a, b string) int {
	var before, above []int // the rows for the letters of a before the present one
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before, above, row = above, row, make([]int, len(b)+1)
		row[0] = i + 1
		for j := range len(b) {
			row[j+1] = 1 + min(above[j], above[j+1], row[j])
			if a[i] == b[j] {
				row[j+1] = above[j]
			}
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
	}
	return row[len(b)]
}
