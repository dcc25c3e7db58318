package encryption

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// NotRewritten is a Secret that still lacks the current key.
type NotRewritten struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Key       string `json:"key"` // the name of the old key that it needs; "" if it is not encrypted
	Cause     string `json:"cause"`
}

const noNamespace = "the namespace does not exist"

// causeOf explains the answer to a patch. A webhook or a policy can quote the Secret, so it takes only a name from the
// beginning of the message, which the API server has written itself.
func causeOf(err error) string {
	status := apiserver.StatusOf(err)
	switch {
	case err == nil:
		return "the API server accepts the patch, but does not store it with the key"
	case errors.Is(err, context.DeadlineExceeded):
		return "the API server does not answer in time"
	case status == 0:
		return "cannot ask the API server: " + output.Printable(shortCause(err))
	}
	for _, known := range []struct{ beginning, cause string }{
		{`^admission webhook "([\w.-]+)" denied the request`, "the admission webhook $1 denies the update"},
		{`^Internal error occurred: failed calling webhook "([\w.-]+)"`, "the admission webhook $1 fails, or does not answer"},
		{`^secrets "[\w.-]+" is forbidden: ValidatingAdmissionPolicy '([\w.-]+)'`, "the ValidatingAdmissionPolicy $1 denies the update"},
		{`^namespaces "[\w.-]+" not found$`, noNamespace},
	} {
		beginning := regexp.MustCompile(known.beginning)
		if found := beginning.FindString(apiserver.ReasonOf(err)); found != "" {
			return beginning.ReplaceAllString(found, known.cause)
		}
	}
	return fmt.Sprintf("the API server answers %d %s", status, http.StatusText(status))
}

// StepsFor returns how to go on with some Secrets that were not rewritten.
func StepsFor(left []NotRewritten) (steps hint.Steps) {
	if i := slices.IndexFunc(left, func(s NotRewritten) bool { return s.Cause != noNamespace }); i >= 0 {
		steps = append(steps, hint.Step{
			Why:     "see the whole reason, which can quote the Secret, and allow the update",
			Command: kubectl("-n", left[i].Namespace, "patch", "secret", left[i].Name, "--type", "merge", "-p", "{}"),
		})
	}
	for _, s := range left {
		create := hint.Step{Why: "create the namespace again; deleting it afterward deletes its Secrets", Command: kubectl("create", "namespace", s.Namespace)}
		if s.Cause == noNamespace && !slices.ContainsFunc(steps, func(s hint.Step) bool { return s.Command == create.Command }) {
			steps = append(steps, create)
		}
	}
	return append(steps, hint.Step{Why: "rewrite the Secrets that are left", Command: distro.EncryptCommand})
}

// kubectl returns a command of the administrator.
func kubectl(args ...string) string {
	return hint.ShellLine(append([]string{"kubectl", "--kubeconfig", apiserver.AdminFile}, args...)...)
}
