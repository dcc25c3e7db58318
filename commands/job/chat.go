package job

import (
	"io"

	"github.com/etcdkit/etcdkit/internal/output"
)

// chatTest is the result of job run --test-chat.
type chatTest struct {
	Sent string `json:"sent"` // the name of the job whose chat has accepted the message
}

func chatTestResult(name string) output.Result {
	return output.Result{
		JSON: chatTest{Sent: name}, Routine: true,
		Table: func() ([]string, [][]string) { return []string{"sent"}, [][]string{{name}} },
		Simple: func(w io.Writer) {
			output.Lead(w, 2, output.Good, "Sent ", "a test message of job "+name+"; look for it in the chat")
		},
	}
}
