using System.Text.Json;
using Trireme.Primitives;

namespace Trireme.Chaos.Observers;

/// <summary>Requests to a cluster that is being broken.</summary>
internal static class Attempt
{
    /// <summary>Makes one. It returns when cancelled, too.</summary>
    /// <returns>Why it failed; null when it did not.</returns>
    public static async Task<string?> OfAsync(Func<Task> request)
    {
        try
        {
            await request();
            return null;
        }
        catch (Exception e) when (ExpectedFailure.Is(e) || e is OperationCanceledException or JsonException)
        {
            return e.Message;
        }
    }
}
