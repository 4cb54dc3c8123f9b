/* The archive with which `shoal up --watch` changes single files of a container. Its members are
 * files, links and directories, whose paths are absolute or relative to the working directory. */
#ifndef SHOAL_TAR_UPDATE_H
#define SHOAL_TAR_UPDATE_H

#include "tar/writer.h"

/* As in an image layer, a member with this before its name deletes that entry. A directory is
 * deleted only if it is empty. */
#define TAR_UPDATE_DELETED_PREFIX ".wh."
/* A bit of a member's mode: an existing file is replaced or deleted only if it was sent. */
#define TAR_UPDATE_ONLY_OWN 01000
/* The receiver's exit code if it has applied all members but those that it has printed. */
#define TAR_UPDATE_INCOMPLETE 3

#endif
