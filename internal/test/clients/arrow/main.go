// Command arrow reads a Parquet file with Apache Arrow's implementation, which shares no code with Helios's writer.
// It prints the type and the values of each column.
//
//	arrow FILE
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
)

func main() {
	f, err := os.Open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	table, err := pqarrow.ReadTable(context.Background(), f, nil, pqarrow.ArrowReadProperties{}, memory.DefaultAllocator)
	if err != nil {
		log.Fatal(err)
	}
	for i, field := range table.Schema().Fields() {
		fmt.Printf("%s %s:", field.Name, field.Type)
		for _, chunk := range table.Column(i).Data().Chunks() {
			for row := range chunk.Len() {
				fmt.Print(" ", chunk.ValueStr(row))
			}
		}
		fmt.Println()
	}
}
