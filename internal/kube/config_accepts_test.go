package kube

import (
	"strings"
	"testing"
)

// verdicts is what the API server and ParseEncryptionConfig make of a file.
type verdicts int

const (
	bothAccept verdicts = iota
	bothRefuse
	onlyOlderServersAccept // and the parser does, too
)

type sampleConfig struct {
	text string
	want verdicts
}

// sampleConfigs are files whose verdict TestTheAPIServerAgrees confirms.
func sampleConfigs() map[string]sampleConfig {
	rule := func(resources, providers string) string {
		return "- resources: [" + resources + "]\n  providers: [" + providers + "]"
	}
	kms := func(more string) string { return "{kms: {name: a, endpoint: 'unix:///nowhere', " + more + "}}" }
	inJSON := func(rules ...string) string {
		for i, resource := range rules {
			rules[i] = `{"resources":["` + resource + `"],"providers":[{"aescbc":{"keys":[{"name":"k-2026-03-09T09:46:54Z","secret":"` + strings.Repeat(`\/`, 42) + `8="}]}},{"identity":{}}]}`
		}
		return `{"kind":"EncryptionConfiguration","apiVersion":"apiserver.config.k8s.io/v1","resources":[` + strings.Join(rules, ",") + `]}`
	}
	plain := config(rule("secrets", oneKey))
	withHead := func(version, kind string) string {
		return "apiVersion: " + version + "\nkind: " + kind + "\nresources:\n" + rule("secrets", oneKey)
	}
	return map[string]sampleConfig{
		"the documented form":         {plain, bothAccept},
		"Talos":                       {withHead("v1", "EncryptionConfig"), bothAccept},
		"k3s, in JSON":                {strings.ReplaceAll(inJSON("secrets"), `\/`, "/"), bothAccept},
		"Windows":                     {"\ufeff" + strings.ReplaceAll(plain, "\n", " \r\n"), bothAccept},
		"a trailing ---":              {plain + "\n---\n", bothAccept},
		"a second document":           {plain + "\n---\na: b\n", bothAccept},
		"an alias":                    {config(rule("secrets", "&p "+oneKey), rule("configmaps", "*p")), bothAccept},
		"a merge":                     {config(rule("secrets", "&p "+oneKey), rule("configmaps", "{<<: *p}")), bothAccept},
		"a provider that is null":     {config(rule("secrets", "{identity: {}, kms: null}")), bothAccept},
		"a resource in two rules":     {config(rule("secrets", oneKey), rule("secrets", oneKey)), bothAccept},
		"a wildcard after a resource": {config(rule("secrets", oneKey), rule("'*.', '*.apps'", oneKey), rule("'*.*'", oneKey)), bothAccept},
		"two v1 plugins of one name":  {config(rule("secrets", kms("timeout: 1s")), rule("configmaps", kms("timeout: 2s, apiVersion: ''"))), bothAccept},
		"a v2 plugin":                 {config(rule("secrets", kms("timeout: 10ms, apiVersion: v2"))), bothAccept},
		"an unknown field":            {plain + "\nmetadata: {name: a}\n", onlyOlderServersAccept},
		"the kind of Talos, mixed":    {withHead("apiserver.config.k8s.io/v1", "EncryptionConfig"), bothRefuse},
		"the version of Talos, mixed": {withHead("v1", "EncryptionConfiguration"), bothRefuse},
		"hidden, on one line":         {strings.ReplaceAll(inJSON("*.*", "secrets"), `\/`, "/"), bothRefuse},
		"a wildcard in two rules":     {config(rule("'*.'", oneKey), rule("'*.'", oneKey)), bothRefuse},
		"an overlap":                  {config(rule("secrets, '*.*'", oneKey)), bothRefuse},
		"two v2 plugins of one name":  {config(rule("secrets", kms("apiVersion: v2")), rule("configmaps", kms("apiVersion: v2"))), bothRefuse},
		"a cache for v2":              {config(rule("secrets", kms("apiVersion: v2, cachesize: 1"))), bothRefuse},
		"identity without braces":     {config(rule("secrets", "{identity: }")), bothRefuse},
		"a short key":                 {config(rule("secrets", "{secretbox: {keys: [{name: k, secret: AAECAwQFBgcICQoLDA0ODw==}]}}")), bothRefuse},
		"JSON with escaped slashes":   {inJSON("secrets"), bothAccept},
	}
}

func TestTheParserAcceptsWhatAPIServersAccept(t *testing.T) {
	for name, sample := range sampleConfigs() {
		if _, err := ParseEncryptionConfig([]byte(sample.text)); (err != nil) != (sample.want == bothRefuse) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
