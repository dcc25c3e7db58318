package config

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// repeated returns the flags that select the cluster and the user, in the order in
// which hints show them.
func repeated() []string {
	return []string{
		"config", "context", "discover", "endpoints", "resolve", "discovery-srv", "discovery-srv-name", "insecure-discovery",
		"cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify", "user", "password-file", "expect-cluster-id",
	}
}

// ConnectionArgs returns the arguments with which another command of the same shell
// connects to the same cluster: the connection flags that the user typed. Variables, the
// configuration file and discovery apply to that command anyway. A password is never
// included. Call Fill first.
func (f *Flags) ConnectionArgs() []string {
	if f.filled == nil {
		return nil
	}
	var args []string
	for _, name := range repeated() {
		flag := f.filled.Lookup(name)
		if flag == nil || f.sources[name] != sourceFlag {
			continue
		}
		if value, ok := repeatedValue(flag); ok {
			args = append(args, "--"+name+"="+value)
		}
	}
	return args
}

// BucketArgs returns the arguments with which another command reaches the same S3 service. It returns
// nil for a command with two services. Call Fill first.
func (f *Flags) BucketArgs() (args []string) {
	if f.filled == nil || f.filled.Lookup("to-s3-endpoint") != nil {
		return nil
	}
	for _, name := range []string{"s3-endpoint", "s3-region", "s3-addressing", "s3-ca-file", "s3-profile", "azure-endpoint"} {
		flag := f.filled.Lookup(name)
		if flag == nil || strings.HasPrefix(f.sources[name], sourcePrefix) { // a variable applies anyway
			continue
		}
		if value := flag.Value.String(); value != flag.DefValue && !strings.ContainsAny(value, "@?") {
			args = append(args, "--"+name+"="+value)
		}
	}
	return args
}

// repeatedValue returns the flag's value without secrets. It returns false if the
// value cannot be used again, such as standard input.
func repeatedValue(flag *pflag.Flag) (string, bool) {
	value := flag.Value.String()
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		value = strings.Join(list.GetSlice(), ",")
	}
	switch {
	case flag.Name == "endpoints":
		value = strings.Join(etcd.Shown(strings.Split(value, ",")), ",")
	case flag.Name == "user":
		value, _, _ = strings.Cut(value, ":")
	case flag.Name == "password-file" && (value == "-" || strings.HasPrefix(value, "/dev/fd/") || strings.HasPrefix(value, "/proc/")):
		return "", false
	}
	return value, value != ""
}
