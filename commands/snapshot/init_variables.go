package snapshot

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/setup"
)

// planVariables gives the job those variables of this shell that it needs, and the secrets of its context.
func (s *initRun) planVariables(secrets map[string]string) (err error) {
	access := scheduler.StoreVariables(s.a.Environ, s.plan.URL)
	if s.isFurther() {
		err = s.leaveOutShared(access)
	} else {
		err = s.selectFileAndContext()
	}
	if err != nil {
		return err
	}
	references := []string{s.flags.pingURL, s.flags.chatURL}
	for _, stored := range []setup.Settings{valuesOf(s.connection), s.plan.Settings} {
		for flag := range stored {
			if settings.Secret(flag) {
				references = append(references, stored.First(flag))
			}
		}
	}
	for _, reference := range references {
		if name, ok := strings.CutPrefix(reference, "env:"); ok && s.a.Getenv(name) != "" {
			access[name] = s.a.Getenv(name)
		}
	}
	for _, values := range []map[string]string{secrets, access} {
		if other := s.variables.Add(values); other != nil {
			s.a.Warn("using %s of %s, and not of this shell; to change that, edit the file", strings.Join(other, ", "), s.variables.Path)
		}
	}
	if s.variables.Values["AWS_SESSION_TOKEN"] != "" {
		s.a.Warn("the job will fail when AWS_SESSION_TOKEN expires; put a permanent key into %s", s.variables.Path)
	}
	if err := s.variables.Check(); err != nil {
		return cli.Usage(err)
	}
	return nil
}

// selectFileAndContext makes the first cluster that of all jobs which name no other.
func (s *initRun) selectFileAndContext() error {
	own := map[string]string{scheduler.ConfigVariable: s.file.Path}
	if s.context != "" || (s.a.Global.Node().Name == "" && !s.plan.WasSetUp) { // an empty value means the default endpoint
		own[scheduler.ContextVariable] = s.context
	}
	if other := s.variables.Add(own); other != nil {
		return cli.Guard(hint.With(fmt.Errorf("refusing to overwrite %s in %s", strings.Join(other, ", "), s.variables.Path),
			"that job has another context or configuration file; to change it, delete the line first; %s", s.adviseFurtherCluster("URL")))
	}
	return nil
}

// sharesCredentials reports whether this is a further cluster in the kind of store that another job already uses.
func (s *initRun) sharesCredentials() bool {
	return s.isFurther() && slices.ContainsFunc(s.otherRepositories(), func(r settings.Repository) bool { return setup.IsSameKind(s.plan.URL, r.URL) })
}

func (s *initRun) otherRepositories() (others []settings.Repository) {
	for name, r := range s.file.Repositories {
		if name != s.name && s.file.IsOfJobs(name) {
			others = append(others, r)
		}
	}
	return others
}

// leaveOutShared removes the variables for the store of a further cluster that would change the other jobs. It refuses
// if the stored credentials cannot be meant for that store.
func (s *initRun) leaveOutShared(access map[string]string) error {
	isCredential := regexp.MustCompile(`KEY|TOKEN|SECRET|CONNECTION_STRING|ACCOUNT|CLIENT|ROLE|CREDENTIALS`).MatchString
	stored := scheduler.StoreVariables(scheduler.Environ(s.variables.Values), s.plan.URL)
	var other, unused []string
	for _, name := range slices.Sorted(maps.Keys(access)) {
		isOfStore := strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "AZURE_")
		switch {
		case isOfStore && !s.sharesCredentials(), access[name] == s.variables.Values[name]:
			continue
		case isCredential(name):
			other = append(other, name)
		case !isOfStore:
			unused = append(unused, name)
		}
		delete(access, name)
	}
	if len(unused) > 0 && !s.plan.WasSetUp {
		s.a.Note("not storing %s, which all jobs would get; if the store needs that, add --s3-proxy or --s3-ca-file", strings.Join(unused, ", "))
	}
	if !s.sharesCredentials() || s.plan.Settings.Has("s3-profile") {
		return nil
	}
	hasStored := slices.ContainsFunc(slices.Collect(maps.Keys(stored)), isCredential)
	isConfirmed := len(other) == 0 && slices.ContainsFunc(slices.Collect(maps.Keys(access)), isCredential) // this shell has the same
	switch isKnownServer := slices.ContainsFunc(s.otherRepositories(), s.isAtServerOf); {
	case !s.plan.WasSetUp && ((len(other) > 0 && !hasStored) || (hasStored && !isKnownServer && !isConfirmed)):
		return s.refuseCredentials(errors.New("the store needs other credentials"))
	case len(other) > 0 && hasStored:
		s.a.Warn("using the credentials in %s, and not %s of this shell", s.variables.Path, strings.Join(other, ", "))
	}
	return nil
}

// refuseCredentials returns the error for a further cluster whose store does not take the credentials of the other jobs.
// Its next step names the whole connection, because the new directory lacks the context.
func (s *initRun) refuseCredentials(cause error) error {
	words := []string{"etcdkit", "--config", filepath.Join(s.folder+"-"+s.name, scheduler.ConfigFile), "--context", s.context}
	words = slices.Concat(words, s.asFlags, []string{"snapshot", "init", s.plan.URL})
	for _, name := range slices.Sorted(maps.Keys(s.plan.Settings)) {
		if _, isGiven := s.plan.Given[name]; !isGiven && (name == "encrypt-to" || settings.IsStoreFlag(name) || (name == "identity" && exists(s.plan.Settings.First(name)))) {
			words = append(words, settings.Arguments(name, s.plan.Settings[name]...)...)
		}
	}
	return cli.Guard(hint.Replace(fmt.Errorf("refusing to set up %s with the credentials in %s, which all jobs of that directory share: %w", s.named(), s.variables.Path, cause),
		"give this cluster a directory of its own, and add that --config to later commands. That directory shares no chat, so add --chat-url for alerts. "+
			"In a shell with the credentials for its store, run:%s",
		hint.Command(append(words, s.ownFlags()...)...)))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
