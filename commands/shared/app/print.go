package app

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Print writes a result to standard output in the format of --write-out.
func (a *App) Print(r output.Result) error { return a.PrintTo(a.Out, r) }

// PrintTo is Print to w, which must lead to standard output.
func (a *App) PrintTo(w io.Writer, r output.Result) error {
	a.Witness.Note(func(o *cli.Outcome) { o.Result = r.JSON })
	if r.Routine && a.Global.Quiet && a.Format == output.Simple {
		return nil
	}
	r = a.selected.of(r)
	if a.Dialect.GuardsTerminals() {
		r = r.ForPeople()
	}
	return Unread(a.Format.Print(a.Selecting(a.Screen(w)), r))
}

// Screen returns w, which must lead to standard output, as a writer that knows the width
// and the colours of the terminal, if the dialect uses them.
func (a *App) Screen(w io.Writer) io.Writer {
	if !a.Dialect.FitsTables() {
		return w
	}
	if a.OutTTY || a.Width > 0 {
		w = output.Screen(w, a.Width)
	}
	if a.allColumns {
		w = output.AllColumns(w)
	}
	if a.Color() {
		w = output.Colored(w)
	}
	return w
}

// Stream returns standard output for a result that is written while it is read. On a terminal, JSON and YAML have colours.
func (a *App) Stream() io.Writer { return a.Format.Document(a.Selecting(a.Screen(a.Out))) }

// PrintHelp writes a help page, which has a limited width in a pipe, too.
func (a *App) PrintHelp(page string) error {
	screen := output.Screen(a.Out, cmp.Or(a.Width, HelpWidth))
	if a.Color() {
		screen = output.Colored(screen)
	}
	return output.HelpPage(screen, page)
}

// Wide reports whether --write-out is wide.
func (a *App) Wide() bool { return a.allColumns }

// Brief reports whether a report should fit one screen, and leave its details to -o wide.
func (a *App) Brief() bool { return a.Format == output.Simple && output.IsBrief(a.Screen(a.Out)) }

// Color reports whether text on standard output may be coloured.
func (a *App) Color() bool {
	switch a.colorMode() {
	case settings.ColorAlways:
		return true
	case settings.ColorNever:
		return false
	}
	return a.Env.Color()
}

// colorMode returns the value of --color. Help pages and usage errors come before variables have set the flags.
func (a *App) colorMode() string {
	if !a.ran && a.Global.Color == "auto" {
		return a.Getenv("ETCDKIT_COLOR")
	}
	return a.Global.Color
}

// Note prints information on standard error. --quiet hides it.
func (a *App) Note(format string, args ...any) {
	if !a.Global.Quiet {
		a.printMessage("", a.NextStep(fmt.Sprintf(format, args...)))
	}
}

// Remind is Warn for permanent risks, such as an unsafe setting. --quiet hides it, so
// that a nightly job stays silent.
func (a *App) Remind(format string, args ...any) {
	if !a.Global.Quiet {
		a.Warn(format, args...)
	}
}

// Warn prints a warning on standard error. --quiet does not hide it.
func (a *App) Warn(format string, args ...any) {
	text := a.NextStep(fmt.Sprintf(format, args...))
	a.Witness.Note(func(o *cli.Outcome) { o.Warnings = append(o.Warnings, text) })
	a.printMessage("warning: ", text)
}

// Say prints a remark as a note or as a warning.
func (a *App) Say(r hint.Remark) {
	if r.IsWarning {
		a.Warn("%s", r.Text)
	} else {
		a.Note("%s", r.Text)
	}
}

// TimeMessages makes all further messages begin with the time, unless the journal of systemd adds it.
func (a *App) TimeMessages() {
	switch {
	case a.Live:
		a.timeLayout = time.TimeOnly
	case a.Getenv("JOURNAL_STREAM") == "":
		a.timeLayout = output.TimeLayout
	}
}

// printMessage prints a message on standard error in one write, because other goroutines may also print.
func (a *App) printMessage(kind, text string) {
	label := a.Name + ": " + kind
	if a.Dialect != cli.Native {
		fmt.Fprintf(a.Err, "%s%s\n", label, text)
		return
	}
	if a.timeLayout != "" {
		label = a.Now().Local().Format(a.timeLayout) + " " + label
	}
	var message strings.Builder
	screen := output.Screen(&message, a.ErrWidth)
	if a.errColor() {
		screen = output.Colored(screen)
	}
	tone := map[string]output.Tone{"error: ": output.Bad, "warning: ": output.Warning, "hint: ": output.Advised}[kind]
	output.Message(screen, tone, label, withoutGRPCText(text))
	output.Raw(a.Err, message.String()) // Message has made the text printable
}

// errColor reports whether messages on standard error may be coloured: only on a terminal.
func (a *App) errColor() bool {
	color := a.colorMode()
	return a.Live && color != settings.ColorNever && (color == settings.ColorAlways || a.Getenv("NO_COLOR") == "")
}
