using System.CommandLine;

namespace Trireme.Packaging;

/// <summary>The Tab key. A shell's script knows no command: it asks the program, so it never falls behind it.</summary>
internal static class Completion
{
    /// <summary>The command that the scripts call. It prints a line for each offer: the word, a tab, what it means. Where it prints none, they offer files.</summary>
    public const string Question = "__complete";

    // Bash's own words are split at '=' and ':' too, and it replaces only what stands behind them.
    private const string Bash = $$"""
        # Completion of trireme for bash: source <(trireme completion bash)
        _trireme() {
          local line=${COMP_LINE:0:COMP_POINT} words offer
          # shellcheck disable=SC2162 # a backslash keeps a space in its word
          read -a words <<< "$line"
          [[ $line != *[^\\][[:space:]] ]] || words+=('')
          local kept=${words[${#words[@]} - 1]%"$2"}
          COMPREPLY=()
          while IFS=$'\t' read -r offer _; do
            COMPREPLY+=("${offer#"$kept"}")
          done < <("${1/#\~\//$HOME/}" {{Question}} -- "${words[@]:1}" 2> /dev/null)
        }
        complete -o default -F _trireme trireme

        """;

    private const string Zsh = $$"""
        #compdef trireme
        # Completion of trireme for zsh, after compinit: source <(trireme completion zsh)
        _trireme() {
          local -a offers
          offers=(${(f)"$(${(Q)~words[1]} {{Question}} -- "${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2> /dev/null)"})
          if (( $#offers )); then
            offers=("${(@)${(@)offers//:/\\:}/$'\t'/:}")
            _describe trireme offers
          else
            compset -P '--*='
            _files
          fi
        }
        if [[ $funcstack[1] == _trireme ]]; then _trireme "$@"; else compdef _trireme trireme; fi

        """;

    private const string Fish = $$"""
        # Completion of trireme for fish: trireme completion fish | source
        function __trireme_offers
            set -l words (commandline -opc)
            set -l last (commandline -ct)
            set -l program (string replace -r '^~/' $HOME/ -- $words[1])
            set -e words[1]
            set -l offers ($program {{Question}} -- $words "$last" 2>/dev/null)
            if set -q offers[1]
                printf '%s\n' $offers
            else
                set -l flag (string match -r -- '^--[^=]*=' "$last")
                printf '%s\n' "$flag"(__fish_complete_path (string replace -r -- '^--[^=]*=' '' "$last"))
            end
        end
        complete -c trireme -f -a '(__trireme_offers)'

        """;

    /// <summary>The script of each shell, by its name.</summary>
    public static IReadOnlyDictionary<string, string> Scripts { get; } = new Dictionary<string, string>(StringComparer.Ordinal) { ["bash"] = Bash, ["fish"] = Fish, ["zsh"] = Zsh };

    /// <summary>What the last word may become.</summary>
    /// <param name="root">The program's commands.</param>
    /// <param name="words">What was typed behind the program's name; the last one is unfinished, and may be empty.</param>
    public static IEnumerable<(string Word, string? Meaning)> Offers(Command root, IReadOnlyList<string> words)
    {
        var (command, arguments) = (root, 0);
        Option? awaiting = null;
        foreach (var word in words.SkipLast(1))
        {
            if (awaiting is not null)
            {
                awaiting = null;
            }
            else if (word == "--")
            {
                return [];
            }
            else if (word.StartsWith('-'))
            {
                awaiting = FlagWithValue(command, word);
            }
            else if (arguments == 0 && command.Children().FirstOrDefault(c => c.Name == word) is { } child)
            {
                command = child;
            }
            else
            {
                arguments++;
            }
        }

        var last = words.Count > 0 ? words[^1] : "";
        var offers = awaiting is not null ? Values(awaiting)
            : last.Split('=', 2) is [var flag, _] ? Values(FlagWithValue(command, flag), flag + "=")
            : last.StartsWith('-') ? Flags(command)
            : arguments == 0 && command.Children().Any() ? command.Children().Select(c => (c.Name, c.Description))
            : NextArgument(command, arguments) is { } argument ? Values(argument)
            : Flags(command);
        return offers.Where(o => o.Item1.StartsWith(last, StringComparison.Ordinal));
    }

    private static Option? FlagWithValue(Command command, string word) => command.Flags().FirstOrDefault(f => f.TakesValue() && f.Spellings().Contains(word));

    private static Argument? NextArgument(Command command, int given) =>
        command.Arguments.ElementAtOrDefault(given) ?? command.Arguments.LastOrDefault(a => a.Arity.MaximumNumberOfValues > 1);

    private static IEnumerable<(string, string?)> Flags(Command command) => command.Flags().Select(f => (f.Name, f.Description));

    private static IEnumerable<(string, string?)> Values(Symbol? symbol, string before = "") => symbol?.Choices().Select(c => (before + c, (string?)null)) ?? [];
}
