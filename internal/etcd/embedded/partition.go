package embedded

// SetCutOff makes the member drop all messages to and from its peers, or reconnects it. Its clients still
// reach it. The partition ends when the member stops.
func (m *Member) SetCutOff(cut bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.server == nil:
	case cut:
		m.server.Server.PauseSending()
	default:
		m.server.Server.ResumeSending()
	}
}
