package retention

// RuleNames lists the rules by the names of their flags and settings, the most important one first.
const RuleNames = "keep-last keep-hourly keep-daily keep-weekly keep-monthly keep-yearly keep-within max-size keep-log keep-by-member"
