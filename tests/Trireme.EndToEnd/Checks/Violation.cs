using Xunit.Sdk;

namespace Trireme.EndToEnd.Checks;

internal static class Violation
{
    /// <summary>Passes only if the check fails, and for the planted reason.</summary>
    public static async Task IsFoundAsync(string reason, Func<Task> check)
    {
        var failure = await Assert.ThrowsAnyAsync<XunitException>(check);
        Assert.Contains(reason, failure.Message, StringComparison.Ordinal);
    }

    /// <inheritdoc cref="IsFoundAsync"/>
    public static void IsFound(string reason, Action check) =>
        Assert.Contains(reason, Assert.ThrowsAny<XunitException>(check).Message, StringComparison.Ordinal);
}
