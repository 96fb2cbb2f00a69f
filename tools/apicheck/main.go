// Apicheck prints the incompatible changes of a module's API since a release, as apidiff does, and
// follows aliases into internal packages. It then prints each added name after a plus sign.
//
//	apicheck RELEASE.zip DIRECTORY
//
// RELEASE.zip is what "apidiff -m -w" wrote, and DIRECTORY holds the module as it is now.
//
// apidiff identifies a type of another package by its name alone. It therefore rejects a public type
// that has moved behind an alias, and accepts any change to a type that was released behind one.
// Apicheck declares such a type in the package of its alias, where apidiff compares its fields and
// methods.
package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"go/token"
	"go/types"
	"io/fs"
	"log"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: apicheck RELEASE.zip DIRECTORY")
	}
	released, all, err := readRelease(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	present, err := load(os.Args[2], released.Path)
	if err != nil {
		log.Fatal(err)
	}
	followAliases(released, all, present)
	report := apidiff.ModuleChanges(released, present)
	if err := report.TextIncompatible(os.Stdout, false); err != nil {
		log.Fatal(err)
	}
	for _, change := range report.Changes {
		if name, added := strings.CutSuffix(change.Message, ": added"); added && change.Compatible {
			fmt.Println("+", name)
		}
	}
}

// followAliases redeclares the internal types that the release's public names stand for, in both
// versions. all are the packages that the release's export data mentions.
func followAliases(released *apidiff.Module, all []*types.Package, present *apidiff.Module) {
	homes := map[string]*types.TypeName{} // by internal type: its first public alias
	declared := map[string]bool{}         // the public names that declare a type, or are its home
	for _, name := range publicTypes(released) {
		if target := internalTarget(name); target != nil && homes[fullName(target)] == nil {
			homes[fullName(target)], declared[fullName(name)] = name, true
		} else if !name.IsAlias() {
			declared[fullName(name)] = true
		}
	}
	for _, pkg := range all { // the export data of each package has its own copies of the others
		for _, name := range typeNames(pkg) {
			if home := homes[fullName(name)]; home != nil {
				redeclare(name, home)
			}
		}
	}
	for _, name := range publicTypes(present) {
		if target := internalTarget(name); target != nil && declared[fullName(name)] {
			redeclare(target, name)
		}
	}
}

// redeclare gives a defined type the package and name of an alias. It overwrites the object, because
// all uses of the type point to it.
func redeclare(target, alias *types.TypeName) {
	*target = *types.NewTypeName(target.Pos(), alias.Pkg(), alias.Name(), target.Type())
}

// internalTarget returns the defined type of an internal package that an alias stands for, or nil.
func internalTarget(alias *types.TypeName) *types.TypeName {
	named, ok := types.Unalias(alias.Type()).(*types.Named)
	if !ok || named.TypeArgs().Len() > 0 || named.Obj().Pkg() == nil || !isInternal(named.Obj().Pkg()) {
		return nil
	}
	return named.Obj()
}

func isInternal(pkg *types.Package) bool {
	return slices.Contains(strings.Split(pkg.Path(), "/"), "internal")
}

func fullName(name *types.TypeName) string { return name.Pkg().Path() + "." + name.Name() }

func publicTypes(m *apidiff.Module) (names []*types.TypeName) {
	for _, pkg := range m.Packages {
		names = append(names, typeNames(pkg)...)
	}
	return names
}

// typeNames returns the exported types and aliases of a package.
func typeNames(pkg *types.Package) (names []*types.TypeName) {
	for _, id := range pkg.Scope().Names() {
		if name, ok := pkg.Scope().Lookup(id).(*types.TypeName); ok && name.Exported() {
			names = append(names, name)
		}
	}
	return names
}

// readRelease returns the public packages of a release, and all packages that they mention.
func readRelease(path string) (m *apidiff.Module, all []*types.Package, err error) {
	z, err := zip.OpenReader(path)
	if err != nil {
		return nil, nil, err
	}
	defer z.Close()
	m = &apidiff.Module{}
	for _, entry := range z.File {
		data, err := fs.ReadFile(z, entry.Name)
		if err != nil {
			return nil, nil, err
		}
		if entry.Name == "module" {
			m.Path = string(data)
			continue
		}
		imports := map[string]*types.Package{}
		pkg, err := gcexportdata.Read(bytes.NewReader(data), token.NewFileSet(), imports, strings.TrimSuffix(entry.Name, ".x"))
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", entry.Name, err)
		}
		if !isInternal(pkg) {
			m.Packages = append(m.Packages, pkg)
			for _, imported := range imports {
				all = append(all, imported)
			}
		}
	}
	return m, all, nil
}

// load returns the public packages of the module in a directory.
func load(dir, module string) (*apidiff.Module, error) {
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes}, module+"/...")
	if err != nil {
		return nil, err
	}
	m := &apidiff.Module{Path: module}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, p.Errors[0]
		}
		if !isInternal(p.Types) {
			m.Packages = append(m.Packages, p.Types)
		}
	}
	return m, nil
}
