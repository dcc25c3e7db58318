package secrets

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// This file has the steps that handle a file with keys. No command overwrites such a file, shows a key, or has one in its arguments.

// WorkingCopy is the file in which the steps create the first key.
const WorkingCopy = "/root/encryption-config.new.yaml"

// Loaded begins the line by which a scan confirms that the API server of its node runs with the configuration.
const Loaded = "this API server has loaded"

// writeConfig is a command that writes an EncryptionConfiguration with a new key, which only decrypts for now.
// %s is replaced with the resources.
const writeConfig = `(umask 077; set -C; { printf 'apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n` +
	`- resources: [%s]\n  providers:\n  - identity: {}\n  - secretbox: {keys: [{name: key1, secret: '; ` +
	`head -c 32 /dev/urandom | base64 | tr -d '\n'; echo '}]}'; } > ` + WorkingCopy + `)`

// KeyFiles describes the files with keys on a control-plane node.
type KeyFiles struct {
	// Installed is the configuration of the API server, or else the one that the steps have put in place for it. It can be "".
	Installed string
	// HasWorkingCopy means that WorkingCopy is as the steps have written it.
	HasWorkingCopy bool
	// Differ means that Installed lacks the line with the key of the working copy.
	Differ bool
}

// FindKeyFiles looks for the files on a node. If the API server does not use a file, it counts only in the form that
// the steps write, because another one might encrypt before all API servers have its key.
func FindKeyFiles(root fs.FS, node distro.Node) KeyFiles {
	read := func(name string) (text []byte, isNew bool) {
		text, _ = fs.ReadFile(root, strings.TrimPrefix(name, "/")) // no step overwrites or deletes an unreadable file
		config, err := kube.ParseEncryptionConfig(text)
		return text, err == nil && config.EndsWithNewKey
	}
	file := cmp.Or(node.EncryptionConfig, distro.EncryptionSetupOf(node.Name).File)
	installed, isNew := read(file)
	if !isNew {
		file = node.EncryptionConfig
	}
	working, exists := read(WorkingCopy)
	lines := bytes.Split(bytes.TrimSpace(working), []byte("\n"))
	return KeyFiles{Installed: file, HasWorkingCopy: exists, Differ: exists && file != "" && !bytes.Contains(installed, lines[len(lines)-1])}
}

// installedFile returns the path that the configuration has on the nodes, or will have after the steps, or else a placeholder.
func (o Options) installedFile() string {
	if o.Config != nil {
		return cmp.Or(o.Config.PathOnNode, o.KeyFiles.Installed, "FILE")
	}
	return cmp.Or(distro.EncryptionSetupOf(o.Distribution).File, "FILE")
}

// writeSteps create the working copy, unless it exists.
func writeSteps(resources []string, files KeyFiles) []Step {
	if files.HasWorkingCopy {
		return nil
	}
	write := Step{Verbatim: true, Why: "if any API server already has an --encryption-provider-config, stop here, and scan with --encryption-config FILE: " +
		"a new file would lack its keys, and objects would be lost. " +
		"Otherwise, as root on only one control-plane node, write a working copy of a configuration with a new key for " + joinWithCommas(resources)}
	if names := slices.DeleteFunc(slices.Clone(resources), func(s string) bool { return !isResourceName(s) }); len(names) > 0 {
		write.Command = fmt.Sprintf(writeConfig, strings.Join(names, ", "))
	}
	return []Step{write}
}

// createFile returns a command that writes its input to a new file, which only its owner can read.
func createFile(file, input string) string {
	return "umask 077; set -C; mkdir -p " + path.Dir(file) + "; cat " + input + "> " + file
}

func installStep(file string) Step {
	// The input comes first, so that a missing one leaves no empty file.
	return Step{Verbatim: true, Why: "put the file in place on this node", Command: "(" + createFile(file, "< "+WorkingCopy+" ") + ")"}
}

func distributeStep(file string) Step {
	return Step{Verbatim: true, Why: "copy the file to each other control-plane NODE that lacks it", Command: "ssh NODE '" + createFile(file, "") + "' < " + file}
}

const storeKey = "store the key outside the cluster"

// storeStep gives each copy its own name, so that it cannot replace an older key, or the key of another cluster.
func storeStep(file string) Step {
	return Step{
		Verbatim: true,
		Why:      storeKey + ", unless you already have: in your password manager, or on a HOST that does not have the backups. Without it, no backup can restore the encrypted objects",
		Command:  "scp -p " + hint.ShellLine(file) + " HOST:encryption-$(hostname)-$(date +%s).yaml",
	}
}

// checkStep says how to see what a scan cannot see: the configuration that the API servers of the other nodes run with.
func checkStep(claim, file string) Step {
	return Step{
		Verbatim: true,
		Why: "check that every API server " + claim + ", which one scan cannot see: run this on each control-plane node. " +
			"All must print \"" + Loaded + "\", and the same checksum. Otherwise, make the files equal without dropping a key, and restart the API servers that are behind",
		Command: "etcdkit secrets scan -o wide 2>&1 | grep '^etcdkit: " + Loaded + "' && sha256sum " + hint.ShellLine(file), // without ^, it would find this step
	}
}

// endWithWorkingCopy appends the deletion of the working copy, if it exists or the steps create it. A step that stores the key comes before.
func endWithWorkingCopy(opts Options, steps []Step) []Step {
	if !opts.KeyFiles.HasWorkingCopy && !slices.ContainsFunc(steps, func(s Step) bool { return strings.Contains(s.Command, WorkingCopy) }) {
		return steps
	}
	file := opts.installedFile()
	if opts.KeyFiles.Differ {
		return append(steps, storeStep(WorkingCopy), Step{
			Verbatim: true,
			Why:      "last, delete " + WorkingCopy + ", but only if you have stored it: it may have a key that " + file + " lacks",
		})
	}
	if !slices.ContainsFunc(steps, func(s Step) bool { return strings.HasPrefix(s.Why, storeKey) }) {
		steps = append(steps, storeStep(file))
	}
	return append(steps, Step{
		Verbatim: true,
		Why:      "last, when the key is stored outside the cluster, delete the working copy; this command keeps it if the node's configuration lacks its key",
		Command:  "grep secret: " + WorkingCopy + " | grep -qFf - " + hint.ShellLine(file) + " && rm " + WorkingCopy,
	})
}
