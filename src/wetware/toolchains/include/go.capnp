@0xd12a1c51fedd6c88;
# Declares the annotations that go-capnp's generator reads, so that a schema with them compiles without Go.
# Their ids derive from the file id and their names.

annotation package(file) :Text;
annotation import(file) :Text;
annotation name(*) :Text;
annotation doc(*) :Text;
annotation tag(enumerant) :Text;
annotation notag(enumerant) :Void;
