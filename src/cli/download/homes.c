#include "src/cli/download/homes.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"

#define PASSWD_BYTES_MAX ((size_t)16 << 20)
#define USER_UID_MIN     1000 /* Lower ones are services, whose homes include /var/www. */

static void add_home(json_t *homes, const char *path)
{
    MEM_AUTO char *real = realpath(path, NULL);
    buf_auto_t text = BUF_INIT;
    if (real == NULL)
        return;
    buf_printf(&text, "%s%s", real, string_equal(real, "/") ? "" : "/");
    json_array_append_new(homes, json_string_nocheck(buf_text(&text)));
}

/* The static binary has no getpwent(). */
json_t *homes_list(const char *own)
{
    json_t *homes = json_array();
    buf_auto_t text = BUF_INIT;
    add_home(homes, own != NULL ? own : "/");
    (void)file_read_optional("/etc/passwd", PASSWD_BYTES_MAX, &text, &ERROR_INIT);
    MEM_AUTO char *lines = mem_strdup(buf_text(&text));
    for (char *rest = lines, *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *fields[6];
        for (size_t i = 0; i < ARRAY_LENGTH(fields); i++)
            fields[i] = strsep(&line, ":");
        const long uid = fields[5] != NULL ? strtol(fields[2], NULL, 10) : -1;
        if (uid == 0 || uid >= USER_UID_MIN)
            add_home(homes, fields[5]);
    }
    return homes;
}
