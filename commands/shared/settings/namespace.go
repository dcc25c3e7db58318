package settings

import (
	"fmt"
	"regexp"

	"github.com/spf13/pflag"
)

// NamespaceSetting is the setting of a context that names the default Kubernetes namespace.
const NamespaceSetting = "namespace"

// contextMark marks a flag that a context can set, and a variable cannot.
const contextMark = "etcdkit-context"

// DefaultNamespace makes the namespace of the context the default of --namespace. It is not for commands
// that cover all namespaces by default: they would silently omit objects.
func DefaultNamespace(fs *pflag.FlagSet) {
	flag := fs.Lookup(NamespaceSetting)
	flag.Usage += "; overrides the namespace of the context"
	_ = fs.SetAnnotation(flag.Name, contextMark, []string{"true"}) // the flag exists
}

// fillNamespace gives the namespace of the context to a command that has asked for it with DefaultNamespace.
func (f *Flags) fillNamespace(fs *pflag.FlagSet) error {
	flag, namespace := fs.Lookup(NamespaceSetting), f.File.Contexts[f.context].Namespace()
	if namespace == "" || flag == nil || flag.Changed || flag.Annotations[contextMark] == nil {
		return nil
	}
	return flag.Value.Set(namespace)
}

// Namespace returns the default Kubernetes namespace of the context, or "".
func (c Context) Namespace() string { return c.first(NamespaceSetting) }

// checkNamespace refuses a name that Kubernetes would refuse.
func (c Context) checkNamespace() error {
	name := c.Namespace()
	if name == "" || regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`).MatchString(name) {
		return nil
	}
	return fmt.Errorf("invalid namespace %q: want one name of up to 63 lowercase letters, digits and inner dashes", name)
}
