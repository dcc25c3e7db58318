package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func newSnapshotKeygenCmd(a *app.App) *cobra.Command {
	var postQuantum bool
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile),
		Use:         "keygen FILE",
		Short:       "Create a key for encrypted backups",
		Long: `Writes a new secret key (an age identity) to FILE, readable only by you, and
prints its public key (the recipient). Saving needs only the public key, as
--encrypt-to. Verifying and restoring need FILE, as --identity.

A post-quantum key also protects against future quantum computers. To read its
backups without etcdkit, you need age 1.3 or later.

Exit codes: 0 created; 1 FILE could not be written; 2 wrong usage; 5 FILE
exists.`,
		Example: "  etcdkit snapshot keygen backup.key",
		Args:    app.Named(cobra.ExactArgs(1)),
		RunE: a.Run(func(_ context.Context, args []string) error {
			return runSnapshotKeygen(a, args[0], keyKind(postQuantum))
		}),
	}
	bindPostQuantum(cmd, &postQuantum)
	return cmd
}

func bindPostQuantum(cmd *cobra.Command, value *bool) {
	cmd.Flags().BoolVar(value, "post-quantum", false, "create a post-quantum key, which age before 1.3 cannot use")
}

func keyKind(postQuantum bool) repository.KeyKind {
	if postQuantum {
		return repository.PostQuantum
	}
	return repository.Classic
}

func runSnapshotKeygen(a *app.App, file string, kind repository.KeyKind) error {
	if file == "-" {
		return cli.Usagef("refusing to print a secret key: name a file")
	}
	recipient, err := repository.CreateIdentity(file, kind)
	if errors.Is(err, os.ErrExist) {
		return cli.Guard(hint.With(fmt.Errorf("refusing to overwrite %s: backups may need this key", file), "name another file"))
	}
	if err != nil {
		return err
	}
	return a.Print(output.Result{
		JSON: map[string]any{"file": file, "recipient": recipient},
		Simple: func(w io.Writer) {
			output.Lead(w, 2, output.Good, "Created ", "the secret key "+file)
			output.Text(w, 0, "Keep a copy outside the cluster: backups cannot be restored without it.")
			output.Advice(w, "", "To encrypt, add the public key to snapshot save or config set-repository:"+hint.Command("--encrypt-to", recipient)+
				"\nTo decrypt, add this to snapshot verify, restore or config set-repository:"+hint.Command("--identity", file))
		},
	})
}
