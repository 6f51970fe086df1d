# The XATMI library and its tools. The Makefile above includes this file.
XATMI_HEADERS := $(wildcard xatmi/*.h xatmi/*/*.h) muster.h frames.h
XATMI_OBJECTS := $(patsubst %.c,$(BUILD)/%.o,$(wildcard xatmi/*.c xatmi/postgresql/*.c))
XATMI_TOOLS := $(addprefix $(BUILD)/xatmi/,buildserver buildclient mkfldhdr32 viewc32)
XATMI_CC = $(CC) -std=c11 -pthread -fPIC $(CPPFLAGS) $(CFLAGS)

$(BUILD)/xatmi/%.o: xatmi/%.c $(XATMI_HEADERS)
	@mkdir -p $(@D)
	$(XATMI_CC) -c -o $@ $<

$(BUILD)/libxatmi.a: $(XATMI_OBJECTS)
	rm -f $@
	$(AR) rcs $@ $^

$(BUILD)/xatmi/buildserver: TOOL_FLAGS = -DBUILD_SERVER
$(BUILD)/xatmi/buildserver $(BUILD)/xatmi/buildclient: xatmi/tools/build.c $(BUILD)/libxatmi.a
	$(XATMI_CC) $(TOOL_FLAGS) -DMUSTER_LIBS='"$(LIBS)"' $(LDFLAGS) -o $@ $^

$(BUILD)/xatmi/mkfldhdr32: xatmi/tools/mkfldhdr.c $(BUILD)/libxatmi.a
	$(XATMI_CC) $(LDFLAGS) -o $@ $^

$(BUILD)/xatmi/viewc32: xatmi/tools/viewc.c $(BUILD)/libxatmi.a
	$(XATMI_CC) $(LDFLAGS) -o $@ $^

install: install-xatmi
install-xatmi: $(BUILD)/libxatmi.a $(XATMI_TOOLS)
	install -d $(foreach dir,bin include lib/pkgconfig,"$(DESTDIR)$(PREFIX)/$(dir)")
	install -m 644 xatmi/include/*.h "$(DESTDIR)$(PREFIX)/include"
	install -m 644 $< "$(DESTDIR)$(PREFIX)/lib"
	install $(XATMI_TOOLS) "$(DESTDIR)$(PREFIX)/bin"
	ln -sf mkfldhdr32 "$(DESTDIR)$(PREFIX)/bin/mkfldhdr"
	ln -sf viewc32 "$(DESTDIR)$(PREFIX)/bin/viewc"
	sed -e 's|@PREFIX@|$(PREFIX)|' -e 's|@VERSION@|$(VERSION)|' xatmi/xatmi.pc.in \
		>"$(DESTDIR)$(PREFIX)/lib/pkgconfig/xatmi.pc"

clean: clean-xatmi
clean-xatmi:
	rm -f $(XATMI_OBJECTS) $(XATMI_TOOLS) $(BUILD)/libxatmi.a

.PHONY: install-xatmi clean-xatmi

include xatmi/vendor_names.mk
