package ctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// newPassword is where a user's new password comes from.
type newPassword struct {
	interactive bool
	flag        string // of user add
	none        bool   // of user add
	file        string // natively
}

// bindFile defines the flag that keeps the password out of the process list.
func (p *newPassword) bindFile(t *tree, cmd *cobra.Command) {
	if !t.upstream() {
		cmd.Flags().StringVar(&p.file, "new-user-password-file", "", "file that contains the new password (-: standard input, /dev/fd/N: file descriptor N)")
	}
}

const userAddHelp = `Adds a user. Enter the password twice on the terminal, or read it from a file
with --new-user-password-file. Avoid name:password and --new-user-password: they
leave the password in the shell's history, and show it in the process list for a
moment.

With --if-not-exists, an existing user keeps their password and roles, and the
JSON field "created" says whether the user is new.

  etcdkit user add alice
  etcdkit user add backup --new-user-password-file /run/secrets/etcd-backup

Exit codes: 0 added, or accepted by --if-not-exists; 1 failed; 2 wrong usage.`

func newUserAddCmd(t *tree) *cobra.Command {
	var p newPassword
	var existing existingName
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Unguarded).Takes(app.ArgText),
		Use:         "add <user name or user:password> [options]", Short: "Add a user", Long: t.details(userAddHelp),
		RunE: t.run(func(ctx context.Context, args []string) error { return runUserAdd(ctx, t, args, p, existing) }),
	}
	cmd.Flags().BoolVar(&p.interactive, "interactive", true, "ask for the password on the terminal; with =false, read it from standard input")
	cmd.Flags().StringVar(&p.flag, "new-user-password", "", "password of the new user, which then stays in the shell's history")
	cmd.Flags().BoolVar(&p.none, "no-password", false, "add the user without a password, for authentication by the CN of a client certificate")
	p.bindFile(t, cmd)
	existing.bind(t, cmd)
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func runUserAdd(ctx context.Context, t *tree, args []string, p newPassword, existing existingName) error {
	if len(args) != 1 {
		return badArgs("user add command requires user name as its argument")
	}
	user, password, err := p.forNewUser(t, args[0])
	if err != nil {
		return err
	}
	return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
		r, err := client.UserAddWithOptions(ctx, user, password, &clientv3.UserAddOptions{NoPassword: p.none})
		added, err := existing.result(t, "User "+user, (*pb.AuthUserAddResponse)(r), err)
		if err != nil {
			return err
		}
		return t.print(added)
	})
}

// forNewUser returns the name and the password that arg and the flags give.
func (p newPassword) forNewUser(t *tree, arg string) (user, password string, err error) {
	switch {
	case p.none:
		return arg, "", nil
	case p.flag != "":
		return arg, p.flag, nil
	}
	user, password, given := strings.Cut(arg, ":")
	switch {
	case !given:
		password, err = p.read(t, arg)
	case user == "":
		err = badArgs("empty user name is not allowed")
	}
	return user, password, err
}

func newUserPasswdCmd(t *tree) *cobra.Command {
	var p newPassword
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Unguarded).Takes(app.ArgUser),
		Use:         "passwd <user name> [options]", Short: "Change the password of a user",
		Long: t.details(`Changes the password of a user. Enter the new password twice on the terminal, or
read it from a file with --new-user-password-file.

  etcdkit user passwd alice

Exit codes: 0 changed, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error { return runUserPasswd(ctx, t, args, p) }),
	}
	cmd.Flags().BoolVar(&p.interactive, "interactive", true, "ask for the password on the terminal; with =false, read it from standard input")
	p.bindFile(t, cmd)
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func runUserPasswd(ctx context.Context, t *tree, args []string, p newPassword) error {
	if len(args) != 1 {
		return badArgs("user passwd command requires user name as its argument")
	}
	password, err := p.read(t, args[0])
	if err != nil {
		return err
	}
	return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
		r, err := client.UserChangePassword(ctx, args[0], password)
		if err != nil {
			return err
		}
		if stored := t.Global.StoredPassword(); stored != "" && args[0] == t.Global.Conn.Auth.User {
			t.Note("%s", stored)
		}
		return t.print(t.doneResult((*pb.AuthUserChangePasswordResponse)(r), "Password updated"))
	})
}

// read returns the password from the file, the terminal or standard input.
func (p newPassword) read(t *tree, user string) (string, error) {
	if err := t.passwordFirst(); err != nil {
		return "", err
	}
	switch {
	case t.InTTY && !t.upstream() && ((p.file == "" && !p.interactive) || p.file == "-" || p.file == "/dev/stdin"):
		line, err := t.ReadSecretLine(fmt.Sprintf("Password of %s: ", user))
		if err != nil {
			return "", fmt.Errorf("read the new password: %w", err)
		}
		return firstLine(strings.NewReader(line))
	case p.file == "-":
		return firstLine(t.Input())
	case p.file != "":
		raw, err := t.ReadFile(p.file, cli.MaxSecretFile)
		if err != nil {
			return "", cli.Usage(fmt.Errorf("--new-user-password-file: %w", err))
		}
		return firstLine(strings.NewReader(text.Password(raw)))
	case p.interactive:
		return askNewPassword(t, user)
	case t.upstream():
		var word string
		_, _ = fmt.Fscanf(io.LimitReader(t.In, t.Global.Conn.MaxValueInput()), "%s", &word) // upstream also accepts an empty password
		return word, nil
	}
	return firstLine(t.Input())
}

func firstLine(r io.Reader) (string, error) {
	line, err := bufio.NewReader(cli.LimitInput(r, cli.MaxSecretFile)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read the new password: %w", err)
	}
	line = text.Password([]byte(line))
	if line == "" {
		return "", cli.Usagef("the new password is empty")
	}
	return line, nil
}

var errPasswordsDiffer = errors.New("given passwords are different")

// askNewPassword asks for a password and its confirmation. Natively, it asks again if they differ.
func askNewPassword(t *tree, user string) (string, error) {
	const tries = 3
	for try := 1; ; try++ {
		password, err := askTwice(t, user)
		if t.upstream() || try == tries || !errors.Is(err, errPasswordsDiffer) {
			return password, err
		}
		t.Warn("the passwords differ; try again")
	}
}

func askTwice(t *tree, user string) (string, error) {
	ask := t.PromptPassword
	if !t.upstream() {
		ask = t.AskPassword
	}
	first, err := ask(fmt.Sprintf("Password of %s: ", user))
	if errors.Is(err, cli.ErrNoTerminal) {
		return "", cli.Usage(hint.With(err, "give the new password with --new-user-password-file"))
	}
	if err != nil {
		return "", badArgs("failed to ask password: %w", err)
	}
	if first == "" {
		return "", badArgs("empty password")
	}
	second, err := ask(fmt.Sprintf("Type password of %s again for confirmation: ", user))
	if err != nil {
		return "", badArgs("failed to ask password: %w", err)
	}
	if first != second {
		return "", coded(exitBadArgs, errPasswordsDiffer)
	}
	return first, nil
}
