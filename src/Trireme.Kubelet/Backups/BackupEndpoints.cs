using Microsoft.AspNetCore.Http;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives;

namespace Trireme.Kubelet.Backups;

/// <summary>Serves <c>/backup/</c>, through which a server reads and restores volumes. Nodes hold no backup keys.</summary>
/// <remarks>Everything is a POST, so it needs the same right as running a command in any pod.</remarks>
internal sealed class BackupEndpoints(VolumeEndpoints volumes, Quiescer quiescer)
{
    private const int SessionLength = 32;

    public async Task HandleAsync(HttpContext http, string[] path)
    {
        if (SessionOf(http) is not { } session)
        {
            await http.FailAsync(StatusCodes.Status400BadRequest, $"a session has {SessionLength} hexadecimal digits");
            return;
        }

        try
        {
            await (
                (http.Request.Method, path) switch
                {
                    ("POST", ["hooks"]) => HoldAsync(http, session),
                    ("POST", ["freeze"]) => FreezeAsync(http, session),
                    ("POST", ["thaw"]) => http.AnswerAsync(quiescer.Thaw(session) ? "held" : "expired"),
                    ("POST", ["resume"]) => Task.FromResult(quiescer.Resume(session)),
                    ("POST", ["drill"]) => volumes.DrillAsync(http),
                    ("POST", ["find", var name]) => volumes.FindAsync(http, name),
                    ("POST", ["flush", var name]) => volumes.FlushAsync(http, name),
                    ("POST", ["export", var name]) => volumes.ExportAsync(http, name),
                    ("POST", ["fill", var name]) => volumes.FillAsync(http, name),
                    _ => http.FailAsync(StatusCodes.Status404NotFound, "404 page not found"),
                }
            );
        }
        catch (TooManySessionsException error)
        {
            await http.FailAsync(StatusCodes.Status429TooManyRequests, error.Message);
        }
        catch (Exception error) when (error is VolumeException || ExpectedFailure.Is(error))
        {
            await http.FailAsync(StatusCodes.Status500InternalServerError, error.Message);
        }
    }

    /// <summary>Null if it is invalid. Servers of release 0.4.0 name none, and share the empty one.</summary>
    private static string? SessionOf(HttpContext http) =>
        http.Request.Query["session"] switch
        {
            [] => "",
            [{ Length: SessionLength } id] when id.All(char.IsAsciiHexDigit) => id.ToLowerInvariant(),
            _ => null,
        };

    private static Task ReportAsync(HttpContext http, List<string> problems) =>
        http.AnswerAsync(string.Join("; ", problems).ReplaceLineEndings(" "));

    /// <summary>Runs the pre hooks, and answers with a line of problems and, at the end, one of the post hooks'.</summary>
    private async Task HoldAsync(HttpContext http, string session)
    {
        var postProblems = await quiescer.HoldAsync(
            session,
            http.Pods(),
            preProblems => ReportAsync(http, preProblems),
            http.RequestAborted
        );
        await ReportAsync(http, postProblems);
    }

    private Task FreezeAsync(HttpContext http, string session)
    {
        var limit = TimeSpan.FromMilliseconds(Math.Clamp(http.Number("milliseconds"), 1, 60_000));
        return quiescer.FreezeAsync(session, http.Pods(), limit, http.RequestAborted);
    }
}
