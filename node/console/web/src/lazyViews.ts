// The users' views that are not part of the first page. They are one chunk, because small chunks compress badly.

export { Account } from "./account/Account";
export { Connect } from "./account/Connect";
export { Keys } from "./account/Keys";
export { Activity } from "./history/Activity";
export { Storage } from "./history/Storage";
export { Trash } from "./history/Trash";
export { GivenShares, ReceivedShares } from "./sharing/Shares";
