package packaging_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestAReleaseNeedsAnAddressThatReceivesMail(t *testing.T) {
	t.Parallel()
	hook := regexp.MustCompile(`(?m)^    - (.*tools/maintainer.*)$`).FindStringSubmatch(read(t, "../goreleaser.yaml"))
	if hook == nil {
		t.Fatal("goreleaser.yaml does not check the address")
	}
	accepts := func(variables, snapshot string) bool {
		_, err := runScript(t, "..", nil, "MAINTAINER_EMAIL= RELEASE_CHECK= "+variables+" "+strings.Replace(hook[1], "{{ .IsSnapshot }}", snapshot, 1))
		return err == nil
	}
	for address, want := range map[string]bool{
		"A.b+c@lists.my-company.internal": true,

		"": false, "team": false, "team@host": false, "Team <a@b.internal>": false, "a@b.internal\nDepends: c": false,
		"etcdkit@Example.org": false, "a@b.invalid": false, "1@users.noreply.github.com": false,
	} {
		if got := accepts("MAINTAINER_EMAIL='"+address+"'", "false"); got != want {
			t.Errorf("%q is accepted: %t", address, got)
		}
	}
	if !accepts("", "true") || !accepts("RELEASE_CHECK=true", "false") {
		t.Error("a build that publishes nothing needs an address")
	}
}

// The owner of an action can move its tags, and the workflows can sign releases.
func TestActionsArePinnedToCommits(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../.github/workflows/*")
	fail(t, err)
	uses, pinned := regexp.MustCompile(`uses: .*`), regexp.MustCompile(`@[0-9a-f]{40} # v[0-9.]+$`)
	for _, file := range files {
		for _, line := range uses.FindAllString(read(t, file), -1) {
			if !pinned.MatchString(line) {
				t.Errorf("%s: %s", file, line)
			}
		}
	}
}
