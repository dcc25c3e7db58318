package packaging_test

import (
	"regexp"
	"strings"
	"testing"
)

// The block of the guide downloads files that a release has, checks them, and installs the package.
func TestTheGuideInstallsARelease(t *testing.T) {
	t.Parallel()
	config := read(t, "../goreleaser.yaml")
	checksums := regexp.MustCompile(`(?m)^checksum:\n  name_template: "(.+)"$`).FindStringSubmatch(config)
	owner := regexp.MustCompile(`(?m)^  github: \{ owner: (\S+), name: (\S+) \}$`).FindStringSubmatch(config)
	block := regexp.MustCompile("(?s)```\n(VERSION=.*?)```").FindStringSubmatch(read(t, "../docs/dev/release.md"))
	if checksums == nil || owner == nil || block == nil {
		t.Fatalf("checksums %q, repository %q, block %q", checksums, owner, block)
	}
	version := regexp.MustCompile(`VERSION=(\S+)`).FindStringSubmatch(block[1])[1]
	names := strings.NewReplacer("{{ .ProjectName }}", "etcdkit", "{{ .Version }}", version)
	deb, sums := "etcdkit_"+version+"_linux_amd64.deb", names.Replace(checksums[1]) // goreleaser names packages like this

	dir := t.TempDir()
	base := "https://github.com/" + owner[1] + "/" + owner[2] + "/releases/download/v" + version + "/"
	programs := map[string]string{
		"curl": `[ "$*" = "-fL -O ` + base + deb + ` -O ` + base + sums + `" ] || { echo "curl $*"; exit 22; }
echo package >` + deb + `; sha256sum ` + deb + ` >` + sums,
		"sudo": `echo "sudo $*"`,
	}
	if out, err := runScript(t, dir, programs, block[1]); err != nil || !strings.HasSuffix(out, "sudo dpkg -i "+deb+"\n") {
		t.Errorf("%v:\n%s", err, out)
	}
	programs["curl"] += "; echo changed >" + deb
	if out, _ := runScript(t, dir, programs, block[1]); strings.Contains(out, "dpkg") {
		t.Errorf("a changed package is installed:\n%s", out)
	}
}
