// Package credential proves who a caller is: passwords (Argon2id), personal access tokens (BLAKE3 of a random value) and the short-lived
// tickets that authenticate a client's further links without a password hash.
//
// Everything here runs before a request is proposed or answers a login; nothing of it runs inside a replicated state machine. The
// clock and the randomness are the caller's.
//
// # Invariants
//
//   - A plain password or token never leaves this package except to the caller that handed it in or asked for it.
//   - A wrong password costs one Argon2id run with the same parameters, whether the user exists or not, so that the time of an answer
//     does not tell which names exist. The same name and password cost none for the next minute, whether they were right or wrong.
//   - Each run needs a worker of Hasher.Queue, and takes 19 MiB from Config.Memory.
package credential
