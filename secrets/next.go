package secrets

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
)

const scanWithConfig = "etcdkit secrets scan --encryption-config FILE"

const scanDataDir = "etcdkit secrets scan DATADIR"

// rewriteAll sends an empty patch, for which an API server rewrites an outdated object. Unlike a replacement, it cannot
// conflict with another writer. %s is replaced with the resources.
const rewriteAll = "kubectl get %s --all-namespaces -o json | kubectl patch -f - --type merge -p '{}'"

const changeCredentials = "change every credential that was in clear text, unless you already have. Then "

const encryptGoal = "enable encryption at rest"

// withGoal marks steps that must all be followed before another scan shows any progress.
func withGoal(goal string, steps []Step) []Step {
	if len(steps) > 1 {
		steps[0].Goal = goal
	}
	return steps
}

// clearStates returns the states of objects that are, or may be, in clear text.
func clearStates() []State { return []State{Plain, PlainAsConfigured, Unknown} }

// nextSteps returns the few steps that matter now, the most urgent first. While live objects are
// in clear text, the steps end with another scan, and only that scan says how to delete the old
// copies. So nothing is deleted before encryption works.
func nextSteps(r *Report, opts Options) []Step {
	config, own := opts.Config, distro.AdviceOf(opts.Distribution)
	if steps := spellingSteps(r, config); steps != nil { // all other steps depend on what the configuration covers
		return steps
	}
	steps := append(keySteps(r, config), identitySteps(r, config)...)
	if len(steps) > 0 && own.Encrypt != nil {
		steps = append(steps, Step{Why: "do not edit the configuration on the node: " + opts.Distribution + " owns it, so use its commands"})
		steps = withGoal("make the API servers read all objects again", steps)
	}
	steps = append(steps, readSteps(r)...)
	plain := len(inState(r, Live, Plain, PlainAsConfigured)) > 0
	step, applies := commandStep(r, opts)
	if applies && len(steps) == 0 { // it prints the later steps itself
		return append([]Step{step}, inquirySteps(r)...)
	}
	switch {
	case slices.ContainsFunc(r.Prefixes, kube.IsOpenShift):
		if plain { // its operator does the rest
			steps = append(steps, withGoal(encryptGoal, stepsOf(distro.AdviceOf("openshift").Encrypt))...)
		}
	case config == nil && isPartlyEncrypted(r):
		// A rewrite decrypts the other objects if identity is the first provider, and only the configuration shows that.
		return append(steps, Step{
			Why:     "some objects are encrypted, so the API servers have an --encryption-provider-config; scan the running cluster with that file to get the next steps",
			Command: scanWithConfig,
		})
	default:
		steps = slices.Concat(steps,
			withGoal(encryptGoal, orOwn(encryptSteps(r, opts), own.Encrypt)),
			withGoal("check that all API servers use the same key, and only then rewrite the objects", orOwn(rewriteSteps(r, opts), own.Rewrite)))
	}
	steps = append(steps, inquirySteps(r)...)
	if decryptedByRewrite(r, config) != nil {
		return append(steps, Step{Why: "scan again; do not rewrite the objects before that, because a rewrite would decrypt them", Command: "etcdkit secrets scan"})
	}
	if plain {
		return endWithWorkingCopy(opts, append(steps, Step{
			Why: "change every credential that was in clear text, because older revisions, the WAL and backups still contain it. " +
				"Then scan a member's data directory, and follow the steps that remove these copies",
			Command: scanDataDir,
		}))
	}
	removal := removalSteps(r)
	if len(removal) == 0 && len(inState(r, Live, Stale)) > 0 {
		return append(steps, Step{Why: "check that no object needs an old key any more before you remove it", Command: "etcdkit secrets scan"})
	}
	steps = append(steps, removal...)
	if len(steps) == 0 && opts.KeyFiles.HasWorkingCopy {
		return lastSteps(r, opts)
	}
	return endWithWorkingCopy(opts, steps)
}

// commandStep returns distro.EncryptCommand as a step, if it has work to do and applies to the cluster.
func commandStep(r *Report, opts Options) (step Step, applies bool) {
	const then = "; it prints what to run on the other control-plane nodes"
	switch {
	case opts.CanEncrypt == nil, len(r.Prefixes) != 1: // each control plane has its own keys
		return step, false
	case opts.Config == nil && len(inState(r, Live, Encrypted)) > 0: // a new key cannot read them
		return step, false
	case usesExampleKey(opts.Config, "secrets"):
		step = Step{Why: "replace the example key, as root on this node" + then, Command: distro.EncryptCommand + " --rotate"}
	case len(inState(r, Live, Plain, PlainAsConfigured))+len(writtenInClearText(r, opts.Config)) > 0:
		step = Step{Why: "encrypt the Secrets, as root on this node" + then, Command: distro.EncryptCommand}
	case len(inState(r, Live, Stale)) > 0:
		step = Step{Why: "finish the rotation of the key, as root on this node" + then, Command: distro.EncryptCommand}
	default:
		return step, false
	}
	step.Verbatim = true
	return step, opts.CanEncrypt()
}

// inquirySteps are about findings that no encryption ends.
func inquirySteps(r *Report) (steps []Step) {
	if unknown := inState(r, Live, Unknown); len(unknown) > 0 {
		steps = append(steps, Step{Why: "find out which program wrote the " + joinWithCommas(unknown) + " in an unknown format"})
	}
	if len(r.Credentials) > 0 {
		steps = append(steps, Step{Why: "check the possible credentials outside of Secrets: move each real one to a Secret, and change it"})
	}
	return steps
}

// lastSteps finish the work that a working copy shows to be unfinished. A scan cannot see whether the backups have been replaced.
func lastSteps(r *Report, opts Options) []Step {
	if slices.Contains(r.NotLookedAt, WAL) {
		scan := Step{Why: "scan a member's data directory, and follow the steps that remove the old copies in clear text", Command: scanDataDir}
		return endWithWorkingCopy(opts, []Step{scan})
	}
	steps := backupSteps()
	agesOut := ""
	if len(inState(r, WAL, clearStates()...)) > 0 {
		agesOut = "the WAL only has to age out; "
	}
	steps[0].Why = agesOut + changeCredentials + steps[0].Why
	return withGoal(agesOut+"replace the backups, and delete the working copy of the key", endWithWorkingCopy(opts, steps))
}

// isPartlyEncrypted reports whether there are both encrypted objects and objects in clear text.
func isPartlyEncrypted(r *Report) bool {
	return len(inState(r, Live, Plain, PlainAsConfigured)) > 0 && len(inState(r, Live, Encrypted)) > 0
}

// stepsForFiles returns the next steps of a report on a snapshot or a data directory, whose live objects may have changed since.
func stepsForFiles(r *Report) []Step {
	if len(inState(r, Live, Plain, PlainAsConfigured, Stale)) == 0 {
		return r.Next
	}
	why := "these files may be older than the cluster: scan the running cluster, and follow its steps instead; if it finds nothing, only this copy is outdated"
	if len(inState(r, Live, Stale)) > 0 {
		why += ", and a restore of it needs the old keys"
	}
	return slices.Insert(r.Next, 0, Step{Why: why, Command: "etcdkit secrets scan"})
}

// readSteps say how to read the places that could not be read.
func readSteps(r *Report) []Step {
	if !r.ChangedWhileReading {
		return nil
	}
	return []Step{{
		Why:     "scan a snapshot for live, history and free, because the member changes its file faster than the scan can read it",
		Command: "etcdkit snapshot save member.db && etcdkit secrets scan member.db",
	}}
}

// orOwn returns the steps of the distribution in place of the usual ones, if any are needed.
func orOwn(usual []Step, own hint.Steps) []Step {
	if len(usual) > 0 && len(own) > 0 {
		return stepsOf(own)
	}
	return usual
}

func stepsOf(advice hint.Steps) (steps []Step) {
	for _, step := range advice {
		steps = append(steps, Step{Why: step.Text(), Command: step.Command})
	}
	return steps
}

// encryptSteps make the API servers encrypt new writes. Every API server must know a key before any of them uses it.
func encryptSteps(r *Report, opts Options) []Step {
	config := opts.Config
	plain := writtenInClearText(r, config)
	for _, resource := range inState(r, Live, Plain, PlainAsConfigured) {
		if !encrypts(config, resource) && !slices.Contains(plain, resource) {
			plain = append(plain, resource)
		}
	}
	if len(plain) == 0 {
		return nil
	}
	file := opts.installedFile()
	pass := Step{Why: "pass the configuration to every API server (--encryption-provider-config), and restart them one at a time; " + distro.WhereAPIServersRead(opts.Distribution)}
	switch setup := distro.EncryptionSetupOf(opts.Distribution); {
	case config != nil && !slices.ContainsFunc(plain, func(resource string) bool { return !hasKeyFor(config, resource) }):
		return append([]Step{storeStep(file)}, useKeySteps(file, config.PathOnNode != "" && config.EndsWithNewKey)...)
	case config != nil:
		add := Step{Why: "if the encryption configuration has no encrypting provider for " + joinWithCommas(plain) + ", add one after identity, and keep the existing providers"}
		return append([]Step{add, storeStep(file), pass}, useKeySteps(file, false)...)
	case setup.File == "":
		return slices.Concat(writeSteps(plain, opts.KeyFiles), []Step{storeStep(WorkingCopy), pass}, useKeySteps(file, false))
	default:
		var steps []Step
		if opts.KeyFiles.Installed != setup.File {
			steps = append(writeSteps(plain, opts.KeyFiles), installStep(setup.File))
		}
		load := stepsOf(setup.Load)
		load[0].Paste = setup.YAML
		return slices.Concat(steps, []Step{storeStep(setup.File), distributeStep(setup.File)}, load, useKeySteps(setup.File, true))
	}
}

// hasKeyFor reports whether a configuration has a provider that can encrypt a resource.
func hasKeyFor(config *kube.EncryptionConfig, resource string) bool {
	gr := kube.ParseGroupResource(resource)
	_, covered := config.Providers(gr)
	return covered && !config.Exempts(gr)
}

// useKeySteps make the API servers encrypt with a key that follows identity in their file. An API server without
// the key cannot list the resource any more as soon as another one has encrypted an object.
func useKeySteps(file string, endsWithNewKey bool) []Step {
	steps := []Step{checkStep("has the key", file)}
	if endsWithNewKey {
		return append(steps, stepsOf(distro.UseNewKey(file))...)
	}
	return append(steps, Step{Why: "only then move the encrypting provider to the first place, on each control-plane node, and restart the API servers one at a time"})
}

// identitySteps name the resources with objects in clear text that no provider reads.
func identitySteps(r *Report, config *kube.EncryptionConfig) []Step {
	if config == nil {
		return nil
	}
	unreadable := slices.DeleteFunc(inState(r, Live, Plain), func(resource string) bool {
		providers, covered := config.Providers(kube.ParseGroupResource(resource))
		return !covered || slices.ContainsFunc(providers, func(p kube.Provider) bool { return p.Kind == kube.Identity })
	})
	if len(unreadable) == 0 {
		return nil
	}
	return []Step{{Why: "add `identity: {}` as the last provider for " + joinWithCommas(unreadable) + ", and restart the API servers one at a time: " +
		"without it, they cannot read or list the objects in clear text"}}
}

// encrypts reports whether a configuration, which can be nil, makes the API servers encrypt a resource.
func encrypts(config *kube.EncryptionConfig, resource string) bool {
	if config == nil {
		return false
	}
	providers, covered := config.Providers(kube.ParseGroupResource(resource))
	return covered && providers[0].Kind != kube.Identity
}

// rewriteSteps rewrite every object with the current provider and key.
func rewriteSteps(r *Report, opts Options) []Step {
	config := opts.Config
	resources := inState(r, Live, Plain, PlainAsConfigured, Stale)
	if len(resources) == 0 || decryptedByRewrite(r, config) != nil {
		return nil
	}
	step := Step{Why: "only then rewrite all " + joinWithCommas(resources) + " to store them with the current provider and key; check first that kubectl uses this cluster"}
	if names := slices.DeleteFunc(resources, func(s string) bool { return !isResourceName(s) }); len(names) > 0 {
		step.Command = fmt.Sprintf(rewriteAll, strings.Join(names, ","))
	}
	return append(replaceKeySteps(r, config), checkStep("encrypts with the same key", opts.installedFile()), step)
}

// removalSteps remove clear text from the places that a read does not return. Old
// backups are deleted last, after a scan of a new one. A step that can succeed and leave clear text has a check.
// The WAL has no step, because it ages out. Replacing a member would not clean it: the leader sends its recent entries to the new one.
func removalSteps(r *Report) []Step {
	found := func(p Place) bool { return len(inState(r, p, clearStates()...)) > 0 }
	var steps []Step
	history := found(Live) || found(History)
	switch {
	case history:
		steps = append(steps, compactStep())
	case found(Free):
		steps = append(steps, Step{Why: "defragment every member to delete the unused pages", Command: "etcdkit defrag-all --all"})
	}
	if found(Other) {
		steps = append(steps, Step{Why: "check the files with clear text that the member does not use, and delete those that you do not need"})
	}
	if inMembers := history || found(Free) || found(WAL); len(steps) == 0 || !inMembers {
		return steps
	}
	steps[0].Why = changeCredentials + steps[0].Why
	return slices.Concat(steps, []Step{checkCopiesStep()}, backupSteps())
}

func compactStep() Step {
	return Step{Why: "compact and defragment, to delete older revisions and unused pages", Command: "etcdkit defrag-all --all --compact --keep 0"}
}

func checkCopiesStep() Step {
	return Step{Why: "check which copies are left, on every member; those in the WAL only have to age out", Command: scanDataDir}
}

// StepsAfterEncryption remove the copies that remain when all objects have been rewritten. A running cluster does not show them.
func StepsAfterEncryption() []Step {
	steps := append([]Step{compactStep(), checkCopiesStep()}, backupSteps()...)
	steps[0].Why = changeCredentials + steps[0].Why
	return steps
}

// StepsAfterRotation remove the copies that an old key decrypts. Those do harm only if that key has leaked.
func StepsAfterRotation() []Step {
	backup := backupSteps()
	backup[0].Why = "take a backup with the new key, verify it, and scan it"
	compact, prune := compactStep(), backup[1]
	compact.Why = "if the old key has leaked, change the credentials in the Secrets. Then " + compact.Why
	prune.Why = "if the old key has leaked, delete the older backups of this cluster: take a new one on each node that has a backup job, run this, and then again without --dry-run"
	return []Step{compact, backup[0], prune}
}

// backupSteps replace the backups that have clear text.
func backupSteps() []Step {
	return []Step{
		{
			Why: "take a new backup, verify it, and check that nothing in it is in clear text. " +
				"Take one on each other node that has a backup job, too, because pruning keeps the newest backup of each node",
			Command: "etcdkit snapshot save REPO && etcdkit snapshot verify REPO --latest && etcdkit secrets scan REPO",
		},
		{
			Why: "only if that scan found nothing, delete the older backups of this cluster: run this, and then again without --dry-run. " +
				"It names each protected backup that stays. Those, the backups of earlier clusters, copies elsewhere and old versions in a bucket still contain the clear text",
			Command: "etcdkit snapshot prune REPO/CLUSTERID/ --keep-last 1 --ignore-stored-rules --dry-run",
		},
	}
}

// isResourceName reports whether a name from an etcd key is a valid resource
// name. Other names must not get into a shell command.
func isResourceName(name string) bool {
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.' {
			return false
		}
	}
	return name != "" && name[0] != '-' && name[0] != '.'
}

// inState returns the resources that have a version in one of the states in a
// place.
func inState(r *Report, place Place, states ...State) []string {
	var resources []string
	for _, c := range r.Summary {
		for _, s := range states {
			if c.Place == place && c.State == s && (len(resources) == 0 || resources[len(resources)-1] != c.Resource) {
				resources = append(resources, c.Resource)
			}
		}
	}
	return resources
}
