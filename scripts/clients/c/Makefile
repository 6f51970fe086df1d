# make install [PREFIX=/usr/local] [DESTDIR=] [BUILD=build]
PREFIX ?= /usr/local
BUILD ?= build
CFLAGS ?= -O2 -g -Wall -Wextra
LIBS = -lcjson -ldl -pthread

VERSION := $(shell sed -n 's/.*MUSTER_VERSION "\(.*\)"/\1/p' muster.h)
OBJECTS := $(patsubst %.c,$(BUILD)/%.o,$(wildcard *.c))

$(BUILD)/libmuster.a: $(OBJECTS)
	rm -f $@
	$(AR) rcs $@ $^

$(BUILD)/%.o: %.c $(wildcard *.h)
	@mkdir -p $(BUILD)
	$(CC) -std=c11 -pthread -fPIC $(CPPFLAGS) $(CFLAGS) -c -o $@ $<

install: $(BUILD)/libmuster.a
	install -d "$(DESTDIR)$(PREFIX)/include" "$(DESTDIR)$(PREFIX)/lib/pkgconfig"
	install -m 644 muster.h muster_postgres.h "$(DESTDIR)$(PREFIX)/include"
	install -m 644 $< "$(DESTDIR)$(PREFIX)/lib"
	sed -e 's|@PREFIX@|$(PREFIX)|' -e 's|@VERSION@|$(VERSION)|' muster.pc.in \
		>"$(DESTDIR)$(PREFIX)/lib/pkgconfig/muster.pc"

clean:
	rm -f $(OBJECTS) $(BUILD)/libmuster.a

.PHONY: install clean

include xatmi/xatmi.mk
