# Needs the tools of libxatmi on the PATH. README.md says how to run the programs.
all: build/transfer build/checking build/savings

build/bank.fd.h: bank.fd
	mkdir -p build/berkeley
	mkfldhdr32 -d build ./bank.fd

build/transfer: transfer.c build/bank.fd.h
	buildclient -o $@ -f "-Ibuild transfer.c"

build/checking: checking.cpp build/bank.fd.h
	buildserver -o $@ -s WITHDRAW -r db_xa_switch -f "-Ibuild checking.cpp" -l -ldb

build/savings: savings/main.go savings/go.mod
	cd savings && go build -buildvcs=false -o ../$@
