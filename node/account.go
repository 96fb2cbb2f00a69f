package node

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
)

// ownAccount reports whether the client's end of a TCP connection on this machine belongs to the
// account of this process. Only Linux tells (proc_net(5)); elsewhere the answer is no.
func ownAccount(client, server net.Addr) bool {
	from, ok := client.(*net.TCPAddr)
	to, ok2 := server.(*net.TCPAddr)
	if !ok || !ok2 {
		return false
	}
	table := "/proc/net/tcp"
	if from.IP.To4() == nil {
		table += "6"
	}
	text, err := os.ReadFile(table)
	if err != nil {
		return false
	}
	const local, remote, state, uid, established = 1, 2, 3, 7, "01"
	want := [2]string{procAddress(from), procAddress(to)}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > uid && [2]string{f[local], f[remote]} == want {
			return f[state] == established && f[uid] == strconv.Itoa(os.Geteuid()) // a closed socket shows uid 0
		}
	}
	return false
}

// procAddress formats an address as /proc/net/tcp does: 32-bit words in the machine's byte order.
func procAddress(a *net.TCPAddr) string {
	ip := a.IP
	if four := ip.To4(); four != nil {
		ip = four
	}
	var b strings.Builder
	for ; len(ip) >= 4; ip = ip[4:] {
		fmt.Fprintf(&b, "%08X", binary.NativeEndian.Uint32(ip))
	}
	return fmt.Sprintf("%s:%04X", &b, a.Port)
}
