using System.Text.Json;
using Trireme.Primitives;

namespace Trireme.Chaos.Evidence;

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

    /// <summary>Asks four times a second until the answer is yes; a cluster or a disk that gives none says no.</summary>
    /// <returns>Whether it was in time; if not, the end of a sentence: the last failure after a colon, or nothing.</returns>
    public static async Task<(bool Held, string Why)> UntilAsync(Func<Task<bool>> holds, TimeSpan patience, TimeProvider time, CancellationToken cancellationToken)
    {
        for (var start = time.GetTimestamp(); ; await Task.Delay(TimeSpan.FromMilliseconds(250), time, cancellationToken))
        {
            var held = false;
            var failure = await OfAsync(async () => held = await holds());
            if (held || time.GetElapsedTime(start) > patience)
            {
                return (held, failure is null ? "" : $": {failure}");
            }
        }
    }
}
