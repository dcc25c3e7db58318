package packaging_test

import (
	"crypto/sha256"
	"fmt"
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

func TestTheFormulaHasTheChecksumOfEachArchive(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const formula = `"$SOURCE/tools/formula" 1.2.3 etcdkit.rb && cat etcdkit.rb`
	if out, err := runScript(t, dir, nil, formula); err == nil {
		t.Errorf("success without archives:\n%s", out)
	}
	out, err := runScript(t, dir, nil, `for p in {darwin,linux}_{amd64,arm64}; do printf $p >etcdkit_1.2.3_$p.tar.gz; done; `+formula)
	fail(t, err)
	macOS, linux, _ := strings.Cut(out, "on_linux")
	for system, block := range map[string]string{"darwin_": macOS, "linux_": linux} {
		for arch, name := range map[string]string{"amd64": "intel", "arm64": "arm"} {
			want := fmt.Sprintf(`on_%s do\s+url ".*/v1.2.3/etcdkit_1.2.3_%s.tar.gz"\s+sha256 "%x"`, name, system+arch, sha256.Sum256([]byte(system+arch)))
			if !regexp.MustCompile(want).MatchString(block) {
				t.Errorf("want %s in\n%s", want, block)
			}
		}
	}
}

func TestOnlyTheHighestVersionIsTheLatest(t *testing.T) {
	t.Parallel()
	out, err := runScript(t, t.TempDir(), nil, `git init -q -b main && git -c user.name=a -c user.email=a@example.org commit -q --allow-empty -m a
for tag in v1.9.0-rc.1 v1.9.0 v1.10.0 v1.9.1 v1.11.0-rc.1 v1.10.1; do git tag $tag; "$SOURCE/tools/is-latest" $tag; done | xargs`)
	if want := "false true true false false true\n"; err != nil || out != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
}

func TestOnlyTheManifestsOfAReleaseNameItsImage(t *testing.T) {
	t.Parallel()
	out, err := runScript(t, t.TempDir(), nil, `for version in v1.2.3 v1.2.3-rc.1 v1.2.3-dirty v1.2.3-4-gabcdef0 devel-abcdef0; do
  "$SOURCE/tools/guides" . $version && grep -rho 'newTag: [^ ]*' packaging | cut -d' ' -f2 | sort -u
done | xargs`)
	if want := "v1.2.3 v1.2.3-rc.1 latest latest latest\n"; err != nil || out != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
}

func TestMakeDistPacksWithTheLibraryOfTheRelease(t *testing.T) {
	t.Parallel()
	nfpm := regexp.MustCompile(`goreleaser/nfpm/v2 \S+`)
	release, dist := nfpm.FindString(read(t, "../tools/goreleaser.mod")), nfpm.FindString(read(t, "../tools/packages/go.mod"))
	if release == "" || dist != release {
		t.Errorf("a release uses %q, but make dist uses %q", release, dist)
	}
}

func TestMakeDistRefusesAnUnknownProcessor(t *testing.T) {
	t.Parallel()
	out, err := runScript(t, t.TempDir(), nil, `"$SOURCE/tools/dist" v1.2.3 intel`)
	if err == nil || !strings.HasPrefix(out, `invalid ARCH "intel": want one of amd64 arm64`) {
		t.Errorf("%v\n%s", err, out)
	}
}
