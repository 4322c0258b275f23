/* program/manual/manual.h - what a program tells the build and the shells about itself. Not part of the library. */
#ifndef RELMQ_PROGRAM_MANUAL_MANUAL_H
#define RELMQ_PROGRAM_MANUAL_MANUAL_H

#include "program/program.h"

/** relmq__program_main() with the build's default configuration, and with three more calls:
 *
 *      PROGRAM --man-page          relmq__manual_page()
 *      PROGRAM --man-page-config   relmq__manual_config_page()
 *      PROGRAM --complete WORD...  relmq__manual_complete() */
int relmq__manual_main(const relmq__program *p, int argc, char **argv);

/** Prints the program's page of section 1. */
void relmq__manual_page(const relmq__program *p);
/** Prints relmq.json(5). False: out of memory. */
bool relmq__manual_config_page(const relmq__program *p);

/** From argv[1] on: the words up to the cursor, without the shell's quotes; there is at least one. Prints these lines:
 *  "files" or "words"; the start of the last word that stays, such as "--queue="; and for "words", all that can follow
 *  that start, each with a tab and its help. Reads no password, contacts no server, and reports no error. */
void relmq__manual_complete(const relmq__program *p, int argc, char **argv);

#endif
