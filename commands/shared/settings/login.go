package settings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// login returns the settings of the one login that applies, and whether a part of it comes from the context.
//
// The user comes from the first source that has one. So does the password, in whatever form, but that of a context or of
// NAME:PASSWORD serves only the user beside it. A token counts only if no earlier source has a user or a password.
// An empty flag removes its setting from all sources.
func (m *merge) login() (login Layer, isOfContext bool, err error) {
	removed := slices.DeleteFunc(loginSettings(), func(name string) bool { return !m.Typed.has(name) || m.Typed.text(name) != "" })
	login = Layer{}
	login.complete(m.Typed.without(removed...), true)
	login.complete(m.Variables.without(removed...), true)
	if login.isComplete() {
		return login, false, nil
	}
	context, before := m.context.without(removed...), len(login)
	if err := m.readSecrets(context, "user"); err != nil {
		return nil, false, err
	}
	login.complete(context, false)
	return login, len(login) > before, m.readSecrets(login, "password", "auth-jwt-token")
}

// complete adds to a login what it lacks and a later source has. forAnyUser means that a separate password of that
// source is not tied to its user.
func (l Layer) complete(source Layer, forAnyUser bool) {
	take := func(names ...string) {
		for _, name := range names {
			if source.has(name) {
				l[name] = source[name]
			}
		}
	}
	name, password, hasPassword := strings.Cut(source.text("user"), ":")
	isSameUser := !l.has("user") || !source.has("user") || name == l.text("user")
	switch {
	case l.isComplete():
	case len(l) == 0:
		take(loginSettings()...)
	case l.has("password", "password-file"):
		take("user")
	case source.has("password", "password-file") && (isSameUser || forAnyUser):
		take("password", "password-file")
	case hasPassword && isSameUser:
		l["password"] = Value{FileSetting{Values: []string{password}}, source["user"].Origin}
	}
}

// isComplete reports whether a login has a token, or a user and a password.
func (l Layer) isComplete() bool {
	return l.has("auth-jwt-token") || strings.Contains(l.text("user"), ":") || (l.has("user") && l.has("password", "password-file"))
}

// readSecrets replaces the references among these settings of the context.
func (m *merge) readSecrets(l Layer, names ...string) error {
	for _, name := range names {
		value := l[name]
		if value.Origin.Source != FromFile || !m.context.has(name) || !refersElsewhere(m.context[name].FileSetting) {
			continue
		}
		secret, err := m.ReadSecret(m.File, m.name, name)
		if err != nil {
			return err
		}
		l[name] = Value{FileSetting{Values: []string{secret}}, value.Origin}
	}
	return nil
}

// auth returns the user and the password. Other users of the machine can see a
// password on the command line, so a file and a prompt work too.
func (f *Flags) auth(env *cli.Env) (etcd.Auth, error) {
	a, hasPassword := SplitLogin(f.Conn.Auth)
	switch {
	case f.outer != nil:
		return f.login, nil
	case a.Token != "":
		return etcd.Auth{Token: a.Token}, nil
	case a.User == "":
		return etcd.Auth{}, nil
	case f.PasswordFile == "-", f.PasswordFile == "/dev/stdin" && env.InTTY:
		password, err := env.ReadSecretLine("Password: ")
		if err != nil {
			return a, cli.Usage(fmt.Errorf("--password-file: read the password from standard input: %w", err))
		}
		a.Password = text.Password([]byte(password))
		return a, nil
	case f.PasswordFile != "":
		b, err := env.ReadFile(f.PasswordFile, cli.MaxSecretFile)
		if err != nil {
			return a, cli.Usage(fmt.Errorf("--password-file: %w", err))
		}
		a.Password = text.Password(b)
		return a, nil
	case hasPassword:
		return a, nil
	}
	password, err := env.AskPassword("Password: ")
	isVariableUnusable := f.Typed("user") || (f.ContextInUse() != "" && namesOtherEndpoints(f.inputs.Variables["endpoints"], f.Conn.Endpoints))
	if err != nil && isVariableUnusable && f.SelectedContext() != "" { // the variable would be a mixture
		return a, cli.Usage(hint.With(err, "set --password-file"))
	}
	if err != nil {
		return a, cli.Usage(hint.With(err, "set --password-file or the variable ETCDKIT_PASSWORD"))
	}
	a.Password = password
	return a, nil
}

// WithLogin returns c for a user. A login is a request, although the client library gives it the time of a connection.
func (f *Flags) WithLogin(c etcd.Config, user etcd.Auth) etcd.Config {
	c.Auth = user
	if user.Password != "" {
		c.DialTimeout = max(c.DialTimeout, f.CommandTimeout)
	}
	return c
}

// SplitLogin removes the password from a user of the form NAME:PASSWORD, because etcd writes user names to its log.
// A separate password overrides that one. ok reports whether there is a password, which may be empty.
func SplitLogin(a etcd.Auth) (_ etcd.Auth, ok bool) {
	name, password, ok := strings.Cut(a.User, ":")
	a.User, a.Password = name, cmp.Or(a.Password, password)
	return a, ok || a.Password != ""
}

// PasswordSource is StoredPassword for any file or variable. It returns "" for a password that was typed.
func (f *Flags) PasswordSource() string {
	switch variable := cmp.Or(f.origins["password"], f.origins["user"]).Variable; {
	case f.StoredPassword() != "":
		return f.StoredPassword()
	case f.PasswordFile != "" && !isStream(f.PasswordFile):
		return "it is read from " + f.PasswordFile + "; write the new one there"
	case f.PasswordFile == "" && variable != "":
		return "the login comes from the variable " + variable + "; set the new password there"
	}
	return ""
}

// StoredPassword returns a sentence that says where the context of this run keeps the password of its login, and how to
// change it. It returns "" if the password has another source.
func (f *Flags) StoredPassword() string {
	if f.lender != nil {
		return f.lender.StoredPassword()
	}
	if f.File == nil || cmp.Or(f.origins["password-file"], f.origins["password"]).Source != FromFile {
		return ""
	}
	context := f.File.Contexts[f.context]
	if path, isFile := strings.CutPrefix(context.first("password"), "file:"); f.PasswordFile != "" || isFile {
		return fmt.Sprintf("context %s reads its password from %s; write the new one there", f.context, cmp.Or(f.PasswordFile, path))
	}
	return fmt.Sprintf("the password is a setting of context %s; to change it, run:%s", f.context,
		hint.Command("etcdkit", "config", "set-context", f.context, "--password-file", "FILE"))
}
