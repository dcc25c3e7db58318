package apiserver

import (
	"crypto/tls"
	"fmt"
	"path"

	"sigs.k8s.io/yaml"
)

// User is who a kubeconfig file logs in as.
type User struct {
	File        string
	Certificate tls.Certificate
}

// ReadUser returns the user of the current context of a kubeconfig file. It supports only client certificates: a
// server cannot reuse those, unlike a token, and they need no other program.
func ReadUser(file string, read func(file string) ([]byte, error)) (User, error) {
	raw, err := read(file)
	if err != nil {
		return User{}, err
	}
	var config kubeconfig
	if yaml.Unmarshal(raw, &config) != nil { // the error can quote the key
		return User{}, fmt.Errorf("%s is not a valid kubeconfig file", file)
	}
	login := config.currentLogin()
	contentOf := func(data []byte, name string) ([]byte, error) {
		switch {
		case len(data) > 0:
			return data, nil
		case name == "":
			return nil, fmt.Errorf("%s has no client certificate with its key", file)
		case path.IsAbs(name):
			return read(name)
		}
		return read(path.Join(path.Dir(file), name))
	}
	certificate, err := contentOf(login.Certificate, login.CertificateFile)
	if err != nil {
		return User{}, err
	}
	key, err := contentOf(login.Key, login.KeyFile)
	if err != nil {
		return User{}, err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return User{}, fmt.Errorf("%s: %w", file, err)
	}
	return User{File: file, Certificate: pair}, nil
}

type kubeconfig struct {
	CurrentContext string `json:"current-context"`
	Contexts       []struct {
		Name    string
		Context struct{ User string }
	}
	Users []struct {
		Name string
		User login
	}
}

type login struct {
	Certificate     []byte `json:"client-certificate-data"`
	Key             []byte `json:"client-key-data"`
	CertificateFile string `json:"client-certificate"`
	KeyFile         string `json:"client-key"`
}

func (c kubeconfig) currentLogin() login {
	name := ""
	for _, context := range c.Contexts {
		if context.Name == c.CurrentContext {
			name = context.Context.User
		}
	}
	for _, user := range c.Users {
		if user.Name == name || len(c.Users) == 1 {
			return user.User
		}
	}
	return login{}
}
