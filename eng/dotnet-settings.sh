# Sourced before the compilers, the tests and the quick build run. They are many short .NET processes on few cores,
# which would spend more time recompiling their code than they gain from it. Numbers are hexadecimal.
export DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=1000 DOTNET_EnableWriteXorExecute=0

# compile ARGUMENT...: dotnet with a young generation of 256 MiB, which saves the compiler most of its collections.
compile() {
  DOTNET_GCgen0size=10000000 DOTNET_gcConcurrent=0 DOTNET_gcServer=0 DOTNET_TC_CallCountThreshold=200 dotnet "$@"
}

# runs_as_service PATH: whether this machine's Trireme service starts a binary below that path.
runs_as_service() { grep -qsF "$1/" "${TRIREME_UNIT_DIRECTORY:-/etc/systemd/system}"/trireme*.service; }

# Whether this machine can link a native build.
can_link() { { command -v clang || command -v gcc; } > /dev/null && [ -e /usr/include/zlib.h ]; }
