"""Puts a request's file into a tree."""

from wetware.wasm.files.file_tree import InitialFile


def add_initial_file(tree, path, content, *, is_data=False):
    tree.add_initial_files([InitialFile(path, bytearray(content), is_data)])
