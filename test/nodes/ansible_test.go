//go:build nodes

package nodes_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// packDeb makes a package with nothing but the program. make release-check tests the real one.
const packDeb = `mkdir -p deb/DEBIAN; install -D /usr/local/bin/etcdkit deb/usr/bin/etcdkit
	printf 'Package: etcdkit\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: etcdkit\n' >deb/DEBIAN/control
	dpkg-deb -Znone -b deb etcdkit.deb`

// playbook is the shipped one, on the machine from which Ansible runs.
type playbook struct{ controller *machine }

func TestAnsible(t *testing.T) {
	beforeARelease(t)
	bootNew(t, "m1", "m2", "m3", "vault")
	members, vault := startDebiansEtcd(t), &machine{t: t, name: "vault"}
	p := newPlaybook(vault)
	members[0].run("etcdkit put mark saved; mkdir -p /var/{cache,lib/dpkg/{info,updates}}; touch /var/lib/dpkg/status")

	vault.wantExit(2, p.command("-e etcdkit_sha256="+strings.Repeat("0", 64)), "Check the checksum")
	p.run("--check")
	members[0].run("test ! -e /etc/etcdkit; test ! -e /usr/bin/etcdkit")

	p.run("")
	const state = "find /etc/etcdkit /etc/systemd/system -type f -printf '%p %C@\n' | sort"
	var before []string
	for _, m := range members {
		m.run("etcdkit job list --strict; ! grep -r -e SECRET-KEY -e ping-url /etc/etcdkit", "backup", "health")
		before = append(before, m.run(state))
	}
	if out := p.run(""); strings.Count(out, "changed=0") != len(members) {
		t.Errorf("the second run has changed something:\n%s", out)
	}
	for i, m := range members {
		if m.run(state) != before[i] {
			t.Errorf("the second run has written a file on %s", m.name)
		}
	}

	vault.run("sed -i 's/schedule: hourly/schedule: 6h/' ansible/group_vars/etcd/main.yaml")
	if out := p.run(""); !strings.Contains(out, "schedule is now 6h") || strings.Contains(out, "job health:") {
		t.Errorf("want a change of the backup job alone:\n%s", out)
	}

	for _, m := range members {
		m.job("backup")
		name := regexp.MustCompile(`ID (\w+)`).FindStringSubmatch(m.run("journalctl --sync; journalctl -o cat -u etcdkit-backup | tac", "encrypted"))[1]
		vault.run("AWS_ACCESS_KEY_ID=reader AWS_SECRET_ACCESS_KEY=of-the-guides etcdkit snapshot restore s3://backups/etcd/"+name+
			" --s3-endpoint http://10.99.0.20:7070 --identity backup.key --data-dir "+m.name+"\netcdkit db get mark --from "+m.name, "saved")
	}
}

// newPlaybook follows the guide. The first node gets a package, and the others a binary.
func newPlaybook(controller *machine) playbook {
	t := controller.t
	must(t, os.CopyFS(controller.path("/root/ansible"), os.DirFS(project+"packaging/ansible")))
	public := regexp.MustCompile(`age1\w+`).FindString(controller.run(block(t, "ansible.md", "keygen")))
	settings, err := os.ReadFile(project + "packaging/ansible/group_vars/etcd/main.yaml")
	must(t, err)
	filled := regexp.MustCompile(`(?m)^(etcdkit_file|etcdkit_sha256):.*\n`).ReplaceAllString(examples.Replace(string(settings)), "")
	controller.write("/root/ansible/group_vars/etcd/main.yaml", strings.Replace(filled, "age1...", public, 1))
	controller.run("sed -i /become:/d ansible/site.yaml")
	controller.run(packDeb)
	source := func(path string) string {
		return fmt.Sprintf("etcdkit_file=%s etcdkit_sha256=%s", path, controller.run("sha256sum <" + path)[:64])
	}
	controller.write("/root/ansible/inventory", fmt.Sprintf(`[etcd]
m1 %s
m[2:3] %s etcdkit_binary=/usr/bin/etcdkit
[etcd:vars]
ansible_python_interpreter=/usr/bin/python3
ansible_pipelining=true
ansible_ssh_transfer_method=piped
vault_ping_url=
vault_access_key_id=reader
vault_secret_access_key=of-the-guides
`, source("/root/etcdkit.deb"), source("/usr/local/bin/etcdkit")))
	return playbook{controller}
}

func (p playbook) command(flags string) string {
	// The test keeps the secrets in its inventory, so it needs no vault password.
	play := strings.Replace(block(p.controller.t, "ansible.md", "ansible-playbook"), "--ask-vault-pass", "", 1)
	return "cd ansible; " + strings.TrimSpace(play) + " --diff -vvv " + flags + " </dev/null >out 2>&1 || code=$?; cat out; exit $code"
}

// run returns the output of a run that has succeeded, and has shown no secret.
func (p playbook) run(flags string) string {
	p.controller.t.Helper()
	out := p.controller.run(p.command(flags))
	if strings.Contains(out, "of-the-guides") {
		p.controller.t.Errorf("ansible-playbook %s shows the secret access key", flags)
	}
	return out
}
