/* The embedded files of the dashboard, each compressed with gzip (RFC 1952). */
#ifndef SHOAL_DASHBOARD_FILES_H
#define SHOAL_DASHBOARD_FILES_H

#include <stddef.h>

struct dashboard_file {
    const char *name; /* Such as "app.js". NULL terminates the list. */
    const char *type; /* Content-Type */
    const unsigned char *data;
    size_t size_bytes;
};

extern const struct dashboard_file dashboard_files[];

#endif
