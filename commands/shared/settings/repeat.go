package settings

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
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
// configuration file and discovery apply to that command anyway, except the OtherJobFile, because
// a job prints its advice for another shell. A password is never included. Call Fill first.
func (f *Flags) ConnectionArgs() []string {
	if f.filled == nil {
		return f.jobArgs
	}
	var args []string
	if file := f.OtherJobFile(); file != "" && !f.Typed("config") {
		args = append(args, "--config="+file)
	}
	for _, name := range repeated() {
		flag := f.filled.Lookup(name)
		if flag == nil || !f.Typed(name) {
			continue
		}
		if value, ok := repeatedValue(flag); ok {
			args = append(args, "--"+name+"="+value)
		}
	}
	if f.isOfTarget && f.context != "" && f.inputs.Target.File == f.File {
		args = append(args, "--context="+f.context)
	}
	return args
}

// ImpliedContext returns the context that gives a part of the cluster or of the login, although neither a flag nor a repository
// has selected it. Otherwise it returns "".
func (f *Flags) ImpliedContext() string {
	if f.lender != nil {
		return f.lender.context
	}
	isUsed := slices.ContainsFunc(clusterSettings(), func(name string) bool { return f.origins[name].Source == FromFile })
	if !isUsed || f.filled == nil || f.isOfTarget || f.Typed("context") {
		return ""
	}
	return f.context
}

// ContextEndpoints returns the endpoints that the selected context lists. Call Fill first.
func (f *Flags) ContextEndpoints() []string {
	if f.File == nil {
		return nil
	}
	return f.File.Contexts[f.context].endpoints()
}

// ArgsAgainstDroppedLogin returns the empty flags that keep a login which --discover has dropped from typed endpoints.
func (f *Flags) ArgsAgainstDroppedLogin() []string {
	if !f.hasDroppedLogin {
		return nil
	}
	return f.argsAgainstLoginOfShell()
}

func (f *Flags) argsAgainstLoginOfShell() (args []string) {
	for _, name := range []string{"user", "auth-jwt-token"} {
		if f.inputs.Variables.has(name) && !f.Typed(name) {
			args = append(args, "--"+name+"=")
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
	f.filled.VisitAll(func(flag *pflag.Flag) {
		byVariable := f.Variable(flag.Name) != "" // it applies anyway
		if IsStoreFlag(flag.Name) && !byVariable && flag.Value.String() != flag.DefValue {
			args = append(args, ArgumentsOf(flag)...)
		}
	})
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
	case flag.Name == "password-file" && (isStream(value) || strings.HasPrefix(value, "/proc/")):
		return "", false
	}
	return value, value != ""
}

// isStream reports whether a path can be read only by this run.
func isStream(path string) bool {
	return path == "-" || path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/self/")
}

// ArgumentsOf returns the arguments that give a flag its value.
func ArgumentsOf(f *pflag.Flag) []string {
	if f.Value.Type() == "bool" && f.Value.String() == "true" {
		return []string{"--" + f.Name}
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return Arguments(f.Name, list.GetSlice()...)
	}
	return Arguments(strings.Replace(f.Name, "write-out", "output", 1), f.Value.String()) // the name in the help
}

// Arguments returns a flag with each value. Paths become absolute, and a URL that may contain a password or a token is omitted.
func Arguments(flag string, values ...string) (args []string) {
	for _, v := range values {
		if (flag == "s3-proxy" || IsEndpointFlag(flag)) && strings.ContainsAny(v, "@?") {
			continue
		}
		if path, exists := FileIn(v); exists {
			full, _ := filepath.Abs(path) // "" without a current folder
			v = strings.TrimSuffix(v, path) + cmp.Or(full, path)
		}
		args = append(args, "--"+flag+"="+v)
	}
	return args
}

// FileIn returns the file that the value of a flag names, as in --identity FILE and --s3-sse c:FILE.
func FileIn(value string) (path string, exists bool) {
	path = strings.TrimPrefix(value, "c:")
	info, err := os.Stat(path)
	return path, err == nil && !info.IsDir()
}
