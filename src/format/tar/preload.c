/* Loads what the tar writer needs before a process enters a container. This is a file of its own,
 * because iconv is a separate library on macOS, and the client does not need it. */
#include <iconv.h>
#include <langinfo.h>

#include "tar/writer.h"

void tar_writer_preload(void)
{
    iconv_t conversion = iconv_open("UTF-8", nl_langinfo(CODESET));
    if ((intptr_t)conversion != -1)
        (void)iconv_close(conversion);
}
