package encryption

import (
	"bytes"
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/staticpod"
)

func TestBothFormsOfKubeadmConfig(t *testing.T) {
	t.Parallel()
	const volume = "  extraVolumes:\n  - hostPath: " + directory + "\n    mountPath: " + directory + "\n    name: encryption\n    pathType: Directory\n    readOnly: true\n"
	const list = "  - name: " + flagFile + "\n    value: " + File + "\n  - name: " + flagReload + "\n    value: \"true\"\n"
	for before, want := range map[string]string{
		"apiServer: {}\napiVersion: kubeadm.k8s.io/v1beta4\n": "apiServer:\n  extraArgs:\n" + list + volume + "apiVersion: kubeadm.k8s.io/v1beta4\n",
		"apiVersion: kubeadm.k8s.io/v1beta4\napiServer:\n  extraArgs:\n  - name: v # mine\n    value: \"2\"\n": "apiVersion: kubeadm.k8s.io/v1beta4\n" +
			"apiServer:\n  extraArgs:\n  - name: v # mine\n    value: \"2\"\n" + list + volume,
		"apiVersion: kubeadm.k8s.io/v1beta3\n": "apiVersion: kubeadm.k8s.io/v1beta3\napiServer:\n  extraArgs:\n    " +
			flagFile + ": " + File + "\n    " + flagReload + ": \"true\"\n" + volume,
	} {
		got, err := withEncryption(before)
		if err != nil || string(got) != want {
			t.Errorf("got %v\n%s\nwant\n%s", err, got, want)
		}
		if again, err := withEncryption(want); err != nil || again != nil {
			t.Errorf("the second edit: %v\n%s", err, again)
		}
	}
}

func FuzzParseRing(f *testing.F) {
	r := ring{}.with(newKey()).with(newKey())
	f.Add(r.text())
	f.Add(r.active().text())
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := parseRing(raw)
		if err != nil {
			return
		}
		if _, err := kube.ParseEncryptionConfig(r.text()); err != nil {
			t.Errorf("an API server would reject the file: %v", err)
		}
		if again, _ := parseRing(r.text()); !bytes.Equal(again.text(), r.text()) {
			t.Error("the text changes")
		}
	})
}

func FuzzEditSettings(f *testing.F) {
	f.Add("apiVersion: kubeadm.k8s.io/v1beta4\napiServer: {extraArgs: [a], extraVolumes: [b]}")
	f.Add("metadata: {annotations: {" + staticpod.AddressAnnotation + ": 'a:1'}}\nspec: {containers: [{name: kube-apiserver, command: [kube-apiserver]}]}")
	f.Fuzz(func(_ *testing.T, text string) {
		_, _ = withEncryption(text)
		_, _ = parseManifest([]byte(text))
	})
}
