package distro

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// allFiles returns the files that have the flags of a unit.
func (u unit) allFiles() []string { return slices.Concat(u.files, u.variableFiles) }

// apiServerFiles returns the keys, certificates and policies without which an API server does not start. It also reads each
// flag of its command, because Settings have only the last value of a repeated one.
func apiServerFiles(api Settings, command []string) (files []string) {
	all := []Settings{api}
	for i := range command {
		all = append(all, parseFlags(command[i:min(i+2, len(command))]))
	}
	for _, flag := range []string{
		"service-account-signing-key-file", "service-account-key-file", "client-ca-file", "tls-cert-file", "tls-private-key-file", "tls-sni-cert-key",
		"etcd-cafile", "etcd-certfile", "etcd-keyfile", "kubelet-certificate-authority", "kubelet-client-certificate", "kubelet-client-key",
		"requestheader-client-ca-file", "proxy-client-cert-file", "proxy-client-key-file", "peer-ca-file", "oidc-ca-file", "token-auth-file",
		"authentication-config", "authentication-token-webhook-config-file", "authorization-config", "authorization-policy-file",
		"authorization-webhook-config-file", "admission-control-config-file", "audit-policy-file", "audit-webhook-config-file",
		"egress-selector-config-file", "tracing-config-file",
	} {
		for _, settings := range all {
			for _, item := range settings.list(flag) {
				file, _, _ := strings.Cut(item, ":") // --tls-sni-cert-key=CERT,KEY:DOMAINS
				files = append(files, file)
			}
		}
	}
	return slices.DeleteFunc(files, func(file string) bool { return !path.IsAbs(file) })
}

// passedEncryption returns the encryption configuration that a distribution passes to its API server, or "". It reads
// the distribution's YAML files and its unit, because the API server may be down. They write the flag as NAME: PATH or NAME=PATH.
func (h *host) passedEncryption(u unit, files ...string) (config string) {
	var text strings.Builder
	for _, file := range files {
		raw, _ := h.read(file) // a missing file sets nothing
		text.WriteString(string(raw) + "\n")
	}
	flag := regexp.MustCompile(`(?m)^[^#\n]*encryption-provider-config["']?(?:=|:\s*)["']?(/[^\s"',}\]]+)`)
	for _, found := range flag.FindAllStringSubmatch(text.String()+strings.Join(u.command, "\n"), -1) {
		config = found[1]
	}
	return config
}
