package plpgsql

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// maskedCode is the SQLSTATE under which an error of RAISE travels if its own would make a session or a
// router retry, wait for a failover or give up a connection. The message then starts with the raised one.
// It is outside class ZH, all of whose codes ask a router to retry.
const maskedCode = "ZR001"

// actedOn lists the SQLSTATEs and classes from which Helios draws conclusions about its own state.
var actedOn = []string{"08", "25006", "26000", "40", "42703", "42P01", "55P03", "57", "72000", "ZH", maskedCode}

// mask returns a raised error in the form in which it travels.
func mask(e *types.Error) *types.Error {
	staleStatement := e.Code == "0A000" && strings.Contains(e.Message, "cached plan")
	if !staleStatement && !slices.ContainsFunc(actedOn, func(prefix string) bool { return strings.HasPrefix(e.Code, prefix) }) {
		return e
	}
	masked := *e
	masked.Code, masked.Message = maskedCode, e.Code+": "+e.Message
	return &masked
}

// Unmask returns an error as RAISE made it, and any other error unchanged. It is for the places where user
// code or a client reads the error.
func Unmask(err error) error {
	if err == nil || types.CodeOf(err) != maskedCode {
		return err
	}
	e := *types.AsError(err)
	code, message, _ := strings.Cut(e.Message, ": ")
	if !isSQLState(code) { // a caller has wrapped it
		return err
	}
	e.Code, e.Message = code, message
	return &e
}
