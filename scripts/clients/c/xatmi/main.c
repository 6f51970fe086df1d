/* For a server that is linked without buildserver, and advertises its services in tpsvrinit. The
 * linker takes this file from the library only if the program has no main function. */
#include "include/atmi.h"

int main(int argc, char **argv) {
    return xatmi_serve(argc, argv, &(xatmi_server){.init = tpsvrinit, .done = tpsvrdone});
}
