package secrets

import (
	"context"
	"fmt"
	"io"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/secrets"
)

// finalScan scans the cluster of this node after a rewrite with configFile, and returns the report with the commands that
// remove the old copies. The error is the verdict. If the scan itself has failed, the result has no JSON.
func finalScan(ctx context.Context, a *app.App, node distro.Node, configFile string, isRotation bool) (output.Result, error) {
	f := &secretsFlags{}
	node.EncryptionConfig = configFile // it may be newer than the discovery
	config, err := sources.FoundEncryptionConfig(a, node)
	if err != nil {
		return output.Result{}, err
	}
	opts := secrets.Options{Config: config, Known: node.KeyPrefixes, Distribution: node.Name}
	r, from, err := f.scan(ctx, a, opts, "")
	if err != nil {
		return output.Result{}, cli.CannotTell(sources.AdviseScan(err))
	}
	failOn := append(secrets.DefaultFailOn(), secrets.Condition{State: secrets.Stale})
	verdict := judgeSecrets(r, failOn)
	switch {
	case verdict != nil: // nothing is deleted before encryption works
	case isRotation:
		r.Next = secrets.StepsAfterRotation()
	default:
		r.Next = secrets.StepsAfterEncryption()
		r.AddUpgradeCopies(ctx, a.Machine, opts)
	}
	f.fitSteps(ctx, a, r, from)
	view := secretsView(scanResult{OK: verdict == nil, Report: r}, failOn, nil, defaultLimit)
	if verdict == nil {
		view.Simple = func(w io.Writer) { // the commands must also appear on a terminal
			printSummary(w, r)
			fmt.Fprintln(w)
			output.Text(w, 2, "OK: all current objects are encrypted with the first key")
			printSteps(w, r.Next)
		}
	}
	return view, verdict
}
