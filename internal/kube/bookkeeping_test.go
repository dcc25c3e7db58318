package kube_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube"
)

func TestTokensInKeysAreNotShown(t *testing.T) {
	for key, want := range map[string]string{
		"/openshift.io/oauth/accesstokens/old":                    "/openshift.io/oauth/accesstokens/<3 bytes>",
		"/openshift.io/oauth/authorizetokens/old":                 "/openshift.io/oauth/authorizetokens/<3 bytes>",
		"/other/prefix/oauth/accesstokens/old":                    "/other/prefix/oauth/accesstokens/<3 bytes>",
		"/kubernetes.io/oauth.openshift.io/oauthaccesstokens/old": "/kubernetes.io/oauth.openshift.io/oauthaccesstokens/<3 bytes>",
		"/openshift.io/oauth/accesstokens/sha256~hash":            "/openshift.io/oauth/accesstokens/sha256~hash",
		"/openshift.io/oauth/accesstokens/":                       "/openshift.io/oauth/accesstokens/",
		"/openshift.io/oauth/clients/console":                     "/openshift.io/oauth/clients/console",
		"/registry/secrets/a/b":                                   "/registry/secrets/a/b",
		"plain":                                                   "plain",
	} {
		if got := kube.ShownKey([]byte(key)); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}

func TestLocate(t *testing.T) {
	prefixes := []string{"/kubernetes.io", "/openshift.io", "/kubernetes.io/tenant"}
	for key, want := range map[string]string{
		"/kubernetes.io/secrets/a/b":                    "secrets a b",
		"/openshift.io/oauth/accesstokens/old":          "oauthaccesstokens.oauth.openshift.io  old secret",
		"/openshift.io/oauth/accesstokens/sha256~hash":  "oauthaccesstokens.oauth.openshift.io  sha256~hash",
		"/kubernetes.io/ranges/serviceips":              "ranges  serviceips: allocated service IPs and node ports",
		"/kubernetes.io/masterleases/10.0.0.1":          "masterleases  10.0.0.1: addresses of the API servers",
		"/kubernetes.io/peerserverleases/apiserver-abc": "peerserverleases  apiserver-abc: addresses at which API servers reach each other",
		"compact_rev_key":                               "compact_rev_key  compact_rev_key: last compaction by an API server",
		"/registry/secrets/a/b":                         "",
		"/kubernetes.io/tenant/minions/n1":              "nodes  n1",
	} {
		k, ok := kube.Locate(prefixes, []byte(key))
		got := k.GroupResource() + " " + k.Namespace + " " + k.Name
		if purpose := kube.Purpose(k.GroupResource()); purpose != "" {
			got += ": " + purpose
		}
		if k.NameIsSecret() {
			got += " secret"
		}
		if ok != (want != "") || (ok && got != want) {
			t.Errorf("%s: got %q, %v, want %q", key, got, ok, want)
		}
	}
	if _, ok := kube.Locate(nil, []byte("compact_rev_key")); ok {
		t.Error("without Kubernetes, compact_rev_key is an ordinary key")
	}
}

// The keys of a directory differ only in their names.
func TestDirectory(t *testing.T) {
	prefixes := []string{"/registry", "/registry/tenant", "/openshift.io"}
	dirs := []string{"", "/", "/registry/", "/registry/services/", "/registry/example.com/", "/registry/tenant/", "/registry/secrets//", "/openshift.io/oauth/"}
	for _, r := range kube.BuiltIns() {
		for _, prefix := range prefixes {
			dirs = append(dirs, prefix+"/"+r.Path+"/", prefix+"/"+r.Path+"/ns/")
		}
	}
	var finder kube.Finder
	finder.Add([]byte("/registry/pods/ns/web"), []byte("k8s\x00pod"))
	for _, dir := range dirs {
		var known *kube.Key
		finderKnows := false
		for _, name := range []string{"web", "specs", "endpoints", "pods", "tenant", "compact_rev_key", "example.com", ""} {
			got, ok := kube.Directory([]byte(dir + name))
			if string(got) != dir {
				t.Errorf("%s%s is in %s, want %s", dir, name, got, dir)
			}
			if !ok {
				continue
			}
			k, _ := kube.Locate(prefixes, []byte(dir+name))
			k.Name = strings.TrimPrefix(k.Name, name)
			if known == nil {
				known, finderKnows = &k, finder.Knows([]byte(dir+name))
			}
			if k != *known || finder.Knows([]byte(dir+name)) != finderKnows {
				t.Errorf("%s%s: %+v, but another key of the directory has %+v", dir, name, k, *known)
			}
		}
		if known == nil && dir != "/registry/services/" {
			t.Errorf("%s: no key is like the others", dir)
		}
	}
}
