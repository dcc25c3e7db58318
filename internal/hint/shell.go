package hint

import "strings"

// ShellLine joins arguments to a command line and quotes them for sh, zsh and fish.
func ShellLine(args ...string) string {
	all := make([]string, len(args))
	for i, a := range args {
		all[i] = a
		if a == "" || strings.ContainsAny(a, " \t\n'\"\\$&|;<>()*?[]{}~#!`") || a[0] == '=' { // zsh expands =NAME
			all[i] = strings.ReplaceAll(quote(a), "\n", "\n''") // an indented line would look like a command of its own
		}
	}
	return strings.Join(all, " ")
}

// quote puts a text in single quotes. A backslash stays outside them where fish would take it for an escape.
func quote(text string) string {
	quoted := []byte{'\''}
	for i, c := range []byte(text) {
		if c == '\'' || (c == '\\' && (i == len(text)-1 || text[i+1] == '\'' || text[i+1] == '\\')) {
			quoted = append(quoted, '\'', '\\', c, '\'')
		} else {
			quoted = append(quoted, c)
		}
	}
	return string(quoted) + "'"
}

// ShellWords returns the arguments of a command line. ok is false unless ShellLine could have written that line,
// for example if it has a pipe or a variable.
func ShellWords(line string) (args []string, ok bool) {
	var word []byte
	quoted := false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\'':
			quoted = !quoted
		case c == ' ' && !quoted:
			args, word = append(args, string(word)), nil
		case c == '\\' && !quoted && i+1 < len(line):
			i++
			word = append(word, line[i])
		default:
			word = append(word, c)
		}
	}
	args = append(args, string(word))
	return args, ShellLine(args...) == line
}

// Words splits a command at the spaces outside quotes. The words keep their quotes.
func Words(command string) (words []string) {
	var quote byte
	begin := 0
	for i := 0; i < len(command)-1; i++ {
		switch c := command[i]; {
		case c == '\\' && quote != '\'':
			i++
		case c == quote:
			quote = 0
		case quote != 0:
		case c == '\'', c == '"':
			quote = c
		case c == ' ':
			words, begin = append(words, command[begin:i]), i+1
		}
	}
	return append(words, command[begin:])
}
