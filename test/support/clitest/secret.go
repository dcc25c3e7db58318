package clitest

import (
	"fmt"
)

// PutSecret writes a Secret with a label and a value that both depend on app.
func (s *Session) PutSecret(name, app string) {
	s.Put("/registry/secrets/default/"+name, fmt.Sprintf(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":%q,"labels":{"app":%q},`+
		`"annotations":{"%[2]s":"MARKER"}},"stringData":{"password":"MARKER-%[2]s"}}`, name, app))
}
