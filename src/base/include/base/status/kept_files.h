/* The warning of a pod whose volume did not get all changes of its files (docs/adr/0280). */
#ifndef SHOAL_BASE_STATUS_KEPT_FILES_H
#define SHOAL_BASE_STATUS_KEPT_FILES_H

#define KEPT_FILES_REASON "FilesKept"

#endif
