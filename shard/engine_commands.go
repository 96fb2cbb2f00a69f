package shard

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/shard/txn"
)

// commandMarks records where a transaction's writes stood when a router's numbered statements began: see
// shardproto.Context.Command. It is in the order of the numbers.
type commandMarks []commandMark

type commandMark struct {
	command uint32
	mark    txn.Mark
}

// note is called before each request, with its command number and the present end of the writes.
func (c *commandMarks) note(command uint32, here txn.Mark) {
	marks := *c
	for i := len(marks) - 1; i >= 0 && marks[i].mark.After(here); i-- { // a rollback has undone earlier writes
		marks[i].mark = here
	}
	if command != 0 && (len(marks) == 0 || marks[len(marks)-1].command < command) {
		*c = append(marks, commandMark{command, here})
	}
}

// startOf returns the end of the writes that precede a command, which is here if none has followed it.
func (c commandMarks) startOf(command uint32, here txn.Mark) txn.Mark {
	i, _ := slices.BinarySearchFunc(c, command, func(m commandMark, n uint32) int { return cmp.Compare(m.command, n) })
	if i == len(c) {
		return here
	}
	return c[i].mark
}
