// Package flagvalue has the types of flag values that several commands share.
package flagvalue
