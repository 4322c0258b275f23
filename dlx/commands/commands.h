/* dlx/commands/commands.h - the commands of `relmq parked`. Each returns the exit status. */
#ifndef RELMQ_DLX_COMMANDS_COMMANDS_H
#define RELMQ_DLX_COMMANDS_COMMANDS_H

#include "program/args.h"
#include "program/program.h"

extern const relmq__command relmq__parked_commands[];

int relmq__dlx_list(const relmq__settings *s, const relmq__args *a);
int relmq__dlx_show(const relmq__settings *s, const relmq__args *a);
int relmq__dlx_replay(const relmq__settings *s, const relmq__args *a);
int relmq__dlx_drop(const relmq__settings *s, const relmq__args *a);
int relmq__dlx_export(const relmq__settings *s, const relmq__args *a);
int relmq__dlx_import(const relmq__settings *s, const relmq__args *a);
int relmq__dlx_watch(const relmq__settings *s, const relmq__args *a);

#endif
