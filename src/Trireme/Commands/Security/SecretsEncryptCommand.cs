using System.CommandLine;
using Trireme.Commands.Setup;

namespace Trireme.Commands.Security;

/// <summary><c>trireme secrets-encrypt</c>, named as in k3s.</summary>
internal static class SecretsEncryptCommand
{
    public static Command Create() =>
        new("secrets-encrypt", "Manage the encryption of Secrets at rest (on a server)")
        {
            PhaseCommand.Expose("rotate-encryption-key", "rotate-keys", "Encrypt all Secrets with a new key"),
        };
}
