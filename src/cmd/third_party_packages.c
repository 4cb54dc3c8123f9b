/* Prints the third-party packages that the build has recorded in the binary. A distribution's
 * security fixes often change only the version of its package, so the versions that the libraries
 * report about themselves are not enough. */
#include <string.h>

#include "src/cmd/cmd_internal.h"

#ifdef SHOAL_STATIC
/* A header line, and then "NAME VERSION PURL" for each package. See scripts/lib/inventory.py. */
extern const char build_inventory[];

void inventory_print(FILE *out)
{
    fprintf(out, "packages:%s\n",
            strstr(build_inventory, " pkg:deb/") != NULL ? "" : " not all are known");
    for (const char *end = strchr(build_inventory, '\n'); end[1] != '\0';
         end = strchr(end + 1, '\n')) {
        const char *name = end + 1, *version = strchr(name, ' ') + 1;
        fprintf(out, "  %-20.*s %.*s\n", (int)strcspn(name, " "), name, (int)strcspn(version, " "),
                version);
    }
}
#else
void inventory_print(FILE *out)
{
    fputs("packages: those of the host, whose shared libraries may be newer than shown\n", out);
}
#endif
