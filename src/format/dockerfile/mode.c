#include "dockerfile/mode.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define ALL_BITS 07777U

/* Reads the "ugoa" letters of a clause. */
static unsigned int read_users(const char **text)
{
    static const char letters[] = "ugoa";
    static const unsigned int bits[] = {04700, 02070, 01007, ALL_BITS};
    unsigned int users = 0;
    for (; **text != '\0' && strchr(letters, **text) != NULL; ++*text)
        users |= bits[strchr(letters, **text) - letters];
    return users != 0 ? users : ALL_BITS;
}

/* Reads the permissions after an operator, and returns them for all users. */
static unsigned int read_permissions(const char **text, unsigned int mode)
{
    static const char letters[] = "rwxXstugo";
    const unsigned int bits[] = {0444,
                                 0222,
                                 0111,
                                 S_ISDIR(mode) || (mode & 0111) != 0 ? 0111 : 0,
                                 06000,
                                 01000,
                                 (mode >> 6 & 7) * 0111,
                                 (mode >> 3 & 7) * 0111,
                                 (mode & 7) * 0111};
    unsigned int permissions = 0;
    for (; **text != '\0' && strchr(letters, **text) != NULL; ++*text)
        permissions |= bits[strchr(letters, **text) - letters];
    return permissions;
}

long dockerfile_chmod(const char *text, unsigned int mode)
{
    if (text[0] != '\0' && text[strspn(text, "01234567")] == '\0') {
        unsigned long number = strtoul(text, NULL, 8);
        return number <= ALL_BITS ? (long)number : -1;
    }
    do {
        unsigned int users = read_users(&text);
        do {
            char action = *text++;
            if (action != '+' && action != '-' && action != '=')
                return -1;
            unsigned int bits = read_permissions(&text, mode) & users;
            mode &= action == '=' ? ~users : ~0U;
            mode = action == '-' ? mode & ~bits : mode | bits;
        } while (*text != ',' && *text != '\0');
    } while (*text++ == ',');
    return mode & ALL_BITS;
}
