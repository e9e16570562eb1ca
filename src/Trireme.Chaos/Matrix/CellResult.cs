using System.Text.Json.Serialization;

namespace Trireme.Chaos.Matrix;

/// <summary>How a cell ended. Times are seconds since its fault began. In JSON, fields are only ever added.</summary>
public sealed record CellResult(string Part, string Mode, string Description)
{
    internal const string Interrupted = "interrupted";

    public string Name => $"{Part}-{Mode}";

    public CellVerdict Verdict =>
        this switch
        {
            { Failures.Count: 0, RecoveredSeconds: not null } => CellVerdict.Recovered,
            { Failures.Count: 0, ReportedSeconds: not null } => CellVerdict.Reported,
            _ => CellVerdict.Failed,
        };

    public string? Machine { get; init; }

    /// <summary>When all deciding clients were served again; 0 if they were served throughout.</summary>
    public double? RecoveredSeconds { get; init; }

    /// <summary>When a notification named the cause.</summary>
    public double? ReportedSeconds { get; init; }

    public double? LimitSeconds { get; init; }

    /// <summary>From the end of the fault until no taint, condition or alert was left.</summary>
    public double? RestoredSeconds { get; init; }

    public IReadOnlyDictionary<string, ClientResult> Clients { get; init; } = new Dictionary<string, ClientResult>();

    public IReadOnlyList<Signal> Signals { get; init; } = [];

    public IReadOnlyList<string> Notes { get; init; } = [];

    public IReadOnlyList<string> Failures { get; init; } = [];

    internal CellResult Fail(string? reason) =>
        reason is null ? this : this with { Failures = [.. Failures.Union([reason])] };
}

[JsonConverter(typeof(JsonStringEnumConverter<CellVerdict>))]
public enum CellVerdict
{
    Failed,
    Recovered,
    Reported,
}

/// <summary>One client's requests during a fault. It has no recovery time if it was not served again.</summary>
public sealed record ClientResult(int Requests, int Failed, double? RecoveredSeconds);

/// <summary>A condition, taint, event or alert that an operator could see.</summary>
public sealed record Signal(double Seconds, string Kind, string Name, string Text)
{
    internal const string Alert = "alert";
}
