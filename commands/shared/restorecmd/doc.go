// Package restorecmd is snapshot restore, and the steps of it that other commands take: see [Flags.Pin].
package restorecmd
