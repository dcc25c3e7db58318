package app

import (
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// longWait is how long a person waits without an explanation.
const longWait = time.Second

// Waiting tells a person what the command is waiting for, if done is not called in time.
// The note appears only once in a run.
func (a *App) Waiting(after time.Duration, format string, args ...any) (done func()) {
	if !a.Live || a.Global.Quiet || a.Dialect != cli.Native {
		return func() {}
	}
	timer := time.AfterFunc(after, func() {
		a.waiting.Do(func() { a.Note("waiting for "+format, args...) })
	})
	return func() { timer.Stop() }
}

// MuteWaiting suppresses the note of [App.Waiting] for the rest of the run.
func (a *App) MuteWaiting() { a.waiting.Do(func() {}) }

// explainSlowConnection covers the commands that do not explain their own wait for the first answer.
func (a *App) explainSlowConnection(client *clientv3.Client) {
	if !a.Live {
		return
	}
	client.ActiveConnection().Connect() // a request for the status uses a connection of its own
	time.AfterFunc(longWait*5/4, func() {
		if client.ActiveConnection().GetState() == connectivity.Connecting {
			a.Waiting(0, "a connection to %s", strings.Join(etcd.Shown(client.Endpoints()), ", "))
		}
	})
}

// NoteTyping tells a person at a terminal that the command reads standard input.
func (a *App) NoteTyping(what string) {
	if a.Dialect == cli.Native && a.InTTY {
		a.Note("reading %s from standard input; end it with Ctrl-D on a new line", what)
	}
}
