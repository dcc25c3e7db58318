package app

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/journal"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/owner"
)

// note records the start of the run in the journal and returns a function that records
// its end. If the journal is not writable, it only warns, because the command matters
// more.
func (a *App) note(cmd *cobra.Command, args []string) func(error) {
	mark := cmd.Annotations[changesMark]
	if mark == "" || a.Dialect != cli.Native || a.Global.NoJournal || dryRun(cmd) {
		return func(error) {}
	}
	dir := a.StateDir()
	n, _ := strconv.Atoi(mark)
	id := make([]byte, 4)
	_, _ = rand.Read(id) // never fails
	began := a.Now()
	entry := journal.Entry{
		Time: began.UTC(), Run: hex.EncodeToString(id), Event: journal.Begin, Command: cmd.CommandPath(),
		Arguments: args[:min(n, len(args))], Flags: typedFlags(cmd), Endpoints: etcd.Shown(a.Global.Conn.Endpoints),
		User: a.operator(), PID: os.Getpid(),
	}
	if err := journal.Append(dir, entry); err != nil {
		if !errors.Is(err, syscall.EROFS) { // a hardened container is meant to keep nothing
			a.Warn("%v", err)
		}
		return func(error) {}
	}
	if who := owner.WritableByOthers(filepath.Join(dir, journal.File)); who != "" {
		a.Remind("journal %s: %s, who can change its entries", filepath.Join(dir, journal.File), who)
	}
	return func(err error) {
		code := ExitOK
		if err != nil {
			code = a.exitCode(err)
		}
		entry.Event, entry.ExitCode, entry.TookSeconds = journal.End, &code, a.Now().Sub(began).Seconds()
		entry.Time = a.Now().UTC()
		if a.conn != nil {
			entry.Endpoints = etcd.Shown(a.conn.Endpoints)
		}
		if err := journal.Append(dir, entry); err != nil {
			a.Warn("%v", err)
		}
	}
}

// operator returns the user who ran the command, even with sudo.
func (a *App) operator() string {
	for _, name := range []string{"SUDO_USER", "USER", "LOGNAME", "USERNAME"} {
		if user := a.Getenv(name); user != "" {
			return user
		}
	}
	return strconv.Itoa(os.Getuid())
}

func dryRun(cmd *cobra.Command) bool {
	f := cmd.Flags().Lookup("dry-run")
	return f != nil && f.Value.String() == "true"
}

// typedFlags returns the names of the flags that were typed.
func typedFlags(cmd *cobra.Command) (names []string) {
	cmd.Flags().Visit(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}
