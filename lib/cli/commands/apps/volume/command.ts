import type { Command } from "../../../command.ts";
import { EXIT } from "../../../exit_code.ts";
import { listCommand } from "./list_command.ts";
import { moveCommand } from "./move_command.ts";
import { restoreCommand } from "./restore_command.ts";
import { adoptCommand } from "./adopt_command.ts";
import { compareCommand } from "./compare_command.ts";
import { convertCommand } from "./convert_command.ts";
import { deleteCommand } from "./delete_command.ts";

/** `muster volume …`: manages the directories that outlast releases. */
export const volumeCommand: Command = {
  name: "volume",
  summary: "list, move, restore, adopt, compare, convert or delete applications' volumes",
  usage: ["volume list|move|restore|adopt|compare|convert|delete [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: 'A deploy creates the "volumes" of services.json. With "standby", a second member ' +
    "keeps a live copy, which is no backup: see muster backups. A VOLUME is written as " +
    "APP/NAME. Changes need an admin token.",
  examples: [
    ["muster volume list", "members and sizes"],
    ["muster volume move shop/uploads grace", "stops the programs of shop meanwhile"],
  ],
  arguments: [0, 0],
  subcommands: {
    list: () => Promise.resolve(listCommand),
    move: () => Promise.resolve(moveCommand),
    restore: () => Promise.resolve(restoreCommand),
    adopt: () => Promise.resolve(adoptCommand),
    compare: () => Promise.resolve(compareCommand),
    convert: () => Promise.resolve(convertCommand),
    delete: () => Promise.resolve(deleteCommand),
  },
  run: () => Promise.resolve(EXIT.usage),
};
