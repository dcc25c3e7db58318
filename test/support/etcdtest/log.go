package etcdtest

import (
	"sync"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/etcdkit/etcdkit/test/support/process"
)

// logEnd keeps the last bytes that were written to it.
type logEnd struct {
	mu   sync.Mutex
	text []byte
}

func (l *logEnd) Write(p []byte) (int, error) {
	const kept = 64 << 10
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text[max(0, len(l.text)-kept):], p...)
	return len(p), nil
}

func (l *logEnd) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

// logger returns one for embedded members, which writes their warnings.
func (l *logEnd) logger() *zap.Logger {
	return zap.New(zapcore.NewCore(zapcore.NewConsoleEncoder(zap.NewDevelopmentEncoderConfig()), zapcore.AddSync(l), zap.WarnLevel))
}

func (l *logEnd) showAfterFailure(t testing.TB) {
	t.Helper()
	if text := l.String(); t.Failed() && text != "" {
		t.Logf("the log of the embedded members ends with:\n%s", process.Tail(text))
	}
}
