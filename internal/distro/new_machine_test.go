package distro_test

import (
	"regexp"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestANewMachineGetsTheKeysBeforeItsJoinAndTheJobsAfterIt(t *testing.T) {
	t.Parallel()
	service := distro.Node{
		Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "m1", PeerURLs: []string{"https://10.0.0.1:2380"}, DataDir: "/var/lib/etcd",
		EncryptionConfig: "/etc/keys.yaml",
	}
	kubeadm := service
	kubeadm.Advice = distro.Advice{Replace: hint.Prose("remove the old member"), Join: hint.Prose("join")}
	const order = `tar -chPf - /etc/keys.yaml .*join.*/etc/etcdkit .*endpoints.*etcdkit job apply$`
	for name, tc := range map[string]struct {
		steps hint.Steps
		want  string
	}{
		"add with a service": {service.ToAddMachine(), order},
		"add with kubeadm":   {kubeadm.ToAddMachine(), order},
		"replace":            {kubeadm.ToReplaceMachine(), "^remove the old member.*" + order},
	} {
		if !regexp.MustCompile("(?s)" + tc.want).MatchString(tc.steps.String()) {
			t.Errorf("%s:\n%s", name, tc.steps)
		}
	}
}
