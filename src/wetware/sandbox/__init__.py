"""The sandbox: runs untrusted Python snippets and programs as isolated processes."""
