package output

import (
	"fmt"
	"slices"
)

// parts divides the columns into tables that fit a terminal which shows all columns. Each table begins with
// the columns that name a row. It returns nil if the table is not divided.
func (r *Rows) parts(rows [][]string) (parts [][]bool) {
	room := roomOf(r.w)
	if room == 0 || tableRoom(r.w) > 0 || r.Undivided || r.NoHeader || r.columns != nil {
		return nil
	}
	all, names := widths(r.header, rows), r.BeforeName+1
	if len(all) <= names || columnsWidth(all[:names]) > room*2/3 { // each table would have little else
		return nil
	}
	for i := names; i < len(all); i++ {
		if last := len(parts) - 1; last < 0 || columnsWidth(onlyKept(all, parts[last]))+gap+all[i] > room {
			parts = append(parts, slices.Concat(slices.Repeat([]bool{true}, names), make([]bool, len(all)-names)))
		}
		parts[len(parts)-1][i] = true
	}
	return parts
}

// printParts writes a table for each part, with an empty line between two tables.
func (r *Rows) printParts(rows [][]string, parts [][]bool) error {
	for _, kept := range parts {
		if r.divided {
			fmt.Fprintln(r.w)
		}
		r.divided = true
		part := Rows{w: r.w, header: onlyKept(r.header, kept), Undivided: true}
		if err := part.print(chosenCells(rows, kept)); err != nil {
			return err
		}
	}
	return nil
}
