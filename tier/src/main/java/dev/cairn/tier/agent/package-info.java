/// The process that serves a tier. [Schedule] decides which job runs when, [Jobs] does the jobs, and [Agent] starts the actors.
package dev.cairn.tier.agent;
