package kubeadm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Program runs kubeadm with further variables, and returns its standard output.
type Program func(ctx context.Context, variables []string, args ...string) (string, error)

// InstalledOn returns the kubeadm of a machine.
func InstalledOn(root machine.Root) Program {
	return func(ctx context.Context, variables []string, args ...string) (string, error) {
		return run(ctx, root.Command(ctx, "kubeadm", args...), variables)
	}
}

func run(ctx context.Context, cmd *exec.Cmd, variables []string) (string, error) {
	const shownLines = 12
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr, cmd.WaitDelay = append(cmd.Environ(), variables...), &stderr, time.Second
	out, err := cmd.Output()
	switch {
	case err == nil:
		return string(out), nil
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case errors.Is(err, exec.ErrNotFound):
		return "", errors.New("kubeadm is not in PATH")
	}
	var said strings.Builder
	lines := slices.Collect(strings.Lines(stderr.String()))
	for _, line := range lines[max(0, len(lines)-shownLines):] {
		said.WriteString("\n" + output.Printable(strings.TrimSpace(line)))
	}
	return "", fmt.Errorf("kubeadm failed: %w%s", err, said.String())
}

// withConfig calls use with a temporary folder, and a function that runs "kubeadm init" with the configuration.
// A dry run writes its files to that folder.
func (c *ControlPlane) withConfig(ctx context.Context, use func(dir string, run func(args ...string) error) error) (err error) {
	content, err := c.configFile()
	if err != nil {
		return err
	}
	folder, err := scratch.Kind{Prefix: "etcdkit-kubeadm-", Marker: "in-use"}.New(c.opts.Scratch)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, folder.Remove()) }()
	dir := folder.Dir().Path()
	file := filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		return err
	}
	return use(dir, func(args ...string) error {
		_, err := c.opts.Program(ctx, []string{"KUBEADM_INIT_DRYRUN_DIR=" + dir}, slices.Concat([]string{"init"}, args, []string{"--config", file})...)
		return err
	})
}

func (c *ControlPlane) runInit(ctx context.Context, args ...string) error {
	return c.withConfig(ctx, func(_ string, run func(...string) error) error { return run(args...) })
}

// plainPods returns the manifests that kubeadm would write on this machine.
func (c *ControlPlane) plainPods(ctx context.Context) (map[string]*pod, error) {
	version, err := c.opts.Program(ctx, nil, "version", "-o", "short")
	if err == nil && minor(version) != minor(c.config.Version) {
		err = fmt.Errorf("this machine has kubeadm %s, but the cluster has Kubernetes %s", strings.TrimSpace(version), c.config.Version)
	}
	if err != nil {
		return nil, hint.With(err, "install kubeadm and the kubelet in version %s", c.config.Version)
	}
	pods := map[string]*pod{}
	return pods, c.withConfig(ctx, func(dir string, run func(...string) error) error {
		for _, phase := range [][2]string{{"etcd", "local"}, {"control-plane", "all"}} {
			if err := run("phase", phase[0], phase[1], "--dry-run"); err != nil {
				return hint.With(err, "if kubeadm cannot choose for this machine, set --advertise-address, --node-name or --cri-socket")
			}
		}
		for _, name := range components() {
			raw, err := readDryRun(dir, name+".yaml")
			if err == nil {
				pods[name], err = parsePod(name, raw)
			}
			if err != nil {
				return fmt.Errorf("read the result of kubeadm's dry run: %w", err)
			}
		}
		return nil
	})
}

// readDryRun returns a file that a dry run has written. kubeadm writes into dir since 1.32. Before, each run has a new
// folder below it.
func readDryRun(dir, name string) ([]byte, error) {
	file := name
	if older, _ := fs.Glob(os.DirFS(dir), "tmp/kubeadm-init-dryrun*/"+name); len(older) > 0 { // the pattern is valid
		file = older[0]
	}
	return regular.ReadFile(filepath.Join(dir, file), largestFile)
}

// minor returns "1.34" for "v1.34.3".
func minor(version string) string {
	parts := strings.Split(strings.TrimPrefix(strings.TrimSpace(version), "v"), ".")
	return strings.Join(parts[:min(2, len(parts))], ".")
}

// Preflight lets kubeadm check the machine and pull the images. The caller checks the data directory, which may have a lost+found.
func (c *ControlPlane) Preflight(ctx context.Context) error {
	ignored := c.opts.IgnoredChecks
	if !slices.Contains(ignored, "all") { // kubeadm refuses other names beside it
		ignored = append(slices.Clone(ignored), "DirAvailable-"+strings.ReplaceAll(c.pods[etcdPod].flag("data-dir"), "/", "-"))
	}
	return c.runInit(ctx, "phase", "preflight", "--ignore-preflight-errors", strings.Join(ignored, ","))
}

// IssueCertificates lets kubeadm write the certificates and kubeconfig files of this node. It keeps those that exist.
func (c *ControlPlane) IssueCertificates(ctx context.Context) error {
	if err := c.runInit(ctx, "phase", "certs", "all"); err != nil {
		return err
	}
	return c.runInit(ctx, "phase", "kubeconfig", "all")
}

// Start lets kubeadm start the kubelet, wait for the control plane, and register the node. It can be repeated.
//
// kubeadm must not upload its own configuration: it takes the skipped add-ons for disabled ones, and later upgrades
// would leave them out. The stored ConfigMap has nothing that depends on the node.
func (c *ControlPlane) Start(ctx context.Context) error {
	skipped := "preflight,certs,kubeconfig,etcd,control-plane,addon,upload-config/kubeadm,show-join-command"
	if c.config.Endpoint != "" { // otherwise, that phase must publish the new address for nodes that join
		skipped += ",bootstrap-token"
	}
	return hint.With(c.runInit(ctx, "--skip-phases", skipped, "--skip-token-print"),
		"check that the control-plane endpoint leads to this machine, and read the logs in /var/log/pods and that of the kubelet:%s", hint.Command("journalctl", "-u", "kubelet"))
}
