/* Whose behavior a program expects, where the vendors differ from the defaults. Not installed. */
#ifndef XATMI_VENDOR_H
#define XATMI_VENDOR_H

typedef enum xatmi_vendor { XATMI_NO_VENDOR, XATMI_TUXEDO, XATMI_ENDUROX } xatmi_vendor;

/* The variable XATMI_VENDOR, which is read once. */
xatmi_vendor xatmi_chosen_vendor(void);

#endif
